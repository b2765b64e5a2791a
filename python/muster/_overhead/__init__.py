"""What Muster adds to a step: `budget` measures and paces it, and `dict_versions` keeps it from growing with the model."""
