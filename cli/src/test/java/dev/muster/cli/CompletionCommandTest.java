package dev.muster.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class CompletionCommandTest {
  @TempDir Path folder;

  private String printed(int exitCode, String shell) {
    var line = MusterCommand.commandLine("completion");
    var said = new StringWriter();
    line.setOut(new PrintWriter(said, true));
    line.setErr(new PrintWriter(said, true));
    assertThat(line.execute("completion", shell)).isEqualTo(exitCode);
    return said.toString();
  }

  @Test
  void givenTheFlagOfTorchrun_whenRun_thenTheSameScriptIsPrinted() {
    var line = MusterCommand.commandLine("run");
    var said = new StringWriter();
    line.setOut(new PrintWriter(said, true));
    assertThat(line.execute("run", "--print_completion", "zsh")).isZero();
    assertThat(said.toString()).isEqualTo(printed(0, "zsh"));
  }

  /** Two runs, a folder that is none, and a script. */
  private void work() throws Exception {
    for (var run : List.of("20261221-101010-abcd", "my run")) {
      Files.createFile(Files.createDirectories(folder.resolve("runs/" + run)).resolve("job.conf"));
    }
    Files.createDirectories(folder.resolve("runs/2026-notes"));
    Files.createFile(folder.resolve("train.py"));
  }

  private List<String> lines(String... command) throws Exception {
    var shell = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
    shell.environment().put("ZDOTDIR", folder.toString());
    shell.environment().put("TERM", "dumb");
    var process = shell.start();
    return new String(process.getInputStream().readAllBytes(), UTF_8).lines().toList();
  }

  @Test
  void givenBash_whenItAsks_thenItGetsCommandsFlagsRunsAndFiles() throws Exception {
    work();
    var script = Files.writeString(folder.resolve("muster"), printed(0, "bash"));
    var asks =
        """
        compopt() { :; }
        source "%s"
        COMP_WORDS=(muster stat) COMP_CWORD=1; _complete_muster; echo "${COMPREPLY[@]}"
        COMP_WORDS=(muster run --min-w) COMP_CWORD=2; _complete_muster; echo "${COMPREPLY[@]}"
        COMP_WORDS=(muster logs -f 2026) COMP_CWORD=3; _complete_muster; echo "${COMPREPLY[@]}"
        COMP_WORDS=(muster run --resume my) COMP_CWORD=3; _complete_muster; echo "${COMPREPLY[@]}"
        COMP_WORDS=(muster run tr) COMP_CWORD=2; _complete_muster; echo "${COMPREPLY[@]}"
        """
            .formatted(script);
    assertThat(lines("bash", "-c", asks))
        .containsExactly("status", "--min-workers", "20261221-101010-abcd", "my\\ run", "train.py");
  }

  @Test
  void givenZsh_whenTabIsPressed_thenItCompletesTheSame() throws Exception {
    Assumptions.assumeTrue(Programs.onPath("zsh"), "no zsh");
    work();
    Files.writeString(folder.resolve("completion.zsh"), printed(0, "zsh"));
    Files.writeString(
        folder.resolve(".zshrc"),
        """
        PS1= PS2=
        source completion.zsh
        report() { print -r -- "=<$BUFFER>="; BUFFER=; zle .accept-line }
        zle -N report
        bindkey '^T' report
        echo ready
        """);
    var terminal =
        """
        zmodload zsh/zpty
        zpty shell zsh -i
        zpty -r -m shell seen '*ready*'
        for line in 'stat' 'run --min-w' 'logs -f 2026' 'run --resume my' 'run tr'; do
          zpty -w -n shell "muster $line"$'\\t\\C-t'
          zpty -r -m shell seen '*=<*>=*'
          print -r -- "${${seen##*=<}%%>=*}"
        done
        zpty -d shell
        """;
    assertThat(lines("timeout", "90", "zsh", "-f", "-c", terminal))
        .containsExactly(
            "muster status ",
            "muster run --min-workers ",
            "muster logs -f 20261221-101010-abcd ",
            "muster run --resume my\\ run ",
            "muster run train.py ");
  }

  @Test
  void givenAnotherShell_whenAsked_thenItSaysWhichThereAre() {
    assertThat(printed(ExitCodes.USAGE, "fish")).contains("fish; expected bash or zsh");
  }
}
