package dev.muster.master.budget;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ErrorPlaceTest {
  @Test
  void givenTraces_thenTheInnermostFrameOfTheUsersCodeIsNamed() {
    var python =
        """
        Traceback (most recent call last):
          File "/home/a/train.py", line 40, in <module>
          File "/home/a/my model.py", line 7, in forward
          File "/venv/lib/python3.12/site-packages/torch/nn/linear.py", line 125, in forward
        RuntimeError: shapes
        """;
    assertThat(ErrorPlace.in(python)).contains("my model.py:7");
    var java = "x.Bad\n\tat java.base/java.util.List.of(List.java:1)\n\tat my.Net.step(Net.java:9)";
    assertThat(ErrorPlace.in(java)).contains("Net.java:9");
    assertThat(ErrorPlace.in("Killed")).isEmpty();
  }
}
