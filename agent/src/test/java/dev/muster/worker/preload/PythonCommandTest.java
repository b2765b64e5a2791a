package dev.muster.worker.preload;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class PythonCommandTest {
  private static PythonCommand of(String line) {
    return PythonCommand.of(List.of(line.split(" ")));
  }

  @Test
  void givenAScriptOrModule_whenRead_thenItsProgramAndArgumentsAreKnown() {
    var script = of("/usr/bin/python3.11 -u -W error -Xdev train.py --lr 0.1 -m");
    assertThat(script.forkable()).isTrue();
    assertThat(script.program()).isEqualTo("train.py");
    assertThat(script.module()).isFalse();
    assertThat(script.arguments()).containsExactly("--lr", "0.1", "-m");
    for (var line :
        List.of("python -u -m pkg.mod a", "python -um pkg.mod a", "python -mpkg.mod a")) {
      var module = of(line);
      assertThat(module.module()).as(line).isTrue();
      assertThat(module.program()).as(line).isEqualTo("pkg.mod");
      assertThat(module.arguments()).as(line).containsExactly("a");
    }
  }

  @Test
  void givenMustersLauncher_whenRead_thenTheProgramIsTheOneThatItRuns() {
    var script = of("python -u -m muster._launch train.py a");
    assertThat(script.launched()).isTrue();
    assertThat(script.module()).isFalse();
    assertThat(script.program()).isEqualTo("train.py");
    var module = of("python -m muster._launch -m pkg.mod a");
    assertThat(module.module()).isTrue();
    assertThat(module.program()).isEqualTo("pkg.mod");
    assertThat(module.arguments()).containsExactly("a");
  }

  @Test
  void givenWhatCannotBeForked_whenRead_thenTheReasonIsNamed() {
    assertThat(of("bash run.sh").problem()).isEqualTo("bash is no Python");
    assertThat(of("/opt/pythonista/run").problem()).contains("no Python");
    assertThat(of("python3 -I train.py").problem()).isEqualTo("Python is started with -I");
    assertThat(of("python3 -uS train.py").problem()).isEqualTo("Python is started with -S");
    assertThat(of("python3 -X importtime train.py").problem()).contains("importtime");
    for (var line :
        List.of("python3", "python3 -c pass", "python3 -", "python3 -u", "python3 -m")) {
      assertThat(of(line).problem()).as(line).isEqualTo("its program is no file");
    }
    assertThat(PythonCommand.of(List.of()).forkable()).isFalse();
  }

  @Test
  void givenOtherNumbersAndPaths_whenCompared_thenTheKindIsTheSame_otherWordsMakeAnother() {
    var kind = of("python3 t.py --lr 0.1 --out /a/1 --model llama").kind();
    assertThat(of("python3 t.py --lr 0.25 --out /b/2 --model llama").kind()).isEqualTo(kind);
    assertThat(of("python3 t.py --lr 0.1 --out /a/1 --model bert").kind()).isNotEqualTo(kind);
    assertThat(of("python3 u.py --lr 0.1 --out /a/1 --model llama").kind()).isNotEqualTo(kind);
  }
}
