package dev.muster.state.bulk;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.lang.foreign.Linker;
import java.lang.foreign.SymbolLookup;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class AnonymousLogsTest {
  // objdump -T libc.so.6 gives memfd_create the version GLIBC_2.27.
  @Test
  void givenGlibcWithoutMemfdCreate_whenLogIsMade_thenItIsAnonymous() throws IOException {
    var libc = Linker.nativeLinker().defaultLookup();
    SymbolLookup old = name -> name.equals("memfd_create") ? Optional.empty() : libc.find(name);
    try (var log = new AnonymousLogs(4096, old).newImage(1, 1 << 16, true)) {
      assertThat(Files.readSymbolicLink(Path.of(log.fileName())).toString())
          .startsWith("/memfd:muster-aeron");
    }
  }
}
