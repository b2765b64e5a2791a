package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedFolderTest {
  @TempDir private Path folder;

  @Test
  void givenOwnFolder_whenChecked_thenItIsAccepted() {
    assertThatCode(() -> SharedFolder.requireOwn(folder)).doesNotThrowAnyException();
  }

  @Test
  void givenFolderOfAnotherUser_whenChecked_thenItIsRefused() throws IOException {
    assumeTrue(Files.getAttribute(folder, "unix:uid").equals(0), "changing an owner needs root");
    Files.setAttribute(folder, "unix:uid", 54321);
    assertThatThrownBy(() -> SharedFolder.requireOwn(folder))
        .hasMessageContaining("belongs to another user");
  }
}
