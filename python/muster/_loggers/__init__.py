"""Makes TensorBoard, MLflow and Weights & Biases show one run with each step once, whatever framework calls them.

`runs` finds the logger's run that a new process continues. `journal` keeps the newest logged values, which tells a call that a
recovery repeats from a new one, and supplies what a killed process had not written yet. The module of each library wraps its
public calls, and changes none of them before the first recovery.
"""
