package dev.muster.state.bulk;

import dev.muster.collectives.line.Certificates;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Another process with one end of the transport, to be killed in the middle. */
final class BulkProcess implements AutoCloseable {
  static final String TLS = "tls:";

  /**
   * Between the file of the certificates and the folder for Aeron, which then carries the blocks.
   */
  static final String MEDIA = "//";

  private final Process process;
  private final BufferedReader output;

  private BulkProcess(Process process) {
    this.process = process;
    this.output = process.inputReader();
  }

  static BulkProcess start(String... arguments) throws IOException {
    var command = new ArrayList<String>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(List.of("-XX:+UseSerialGC", "-Xmx128m", "-XX:TieredStopAtLevel=1"));
    command.addAll(
        List.of(
            "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED",
            "--sun-misc-unsafe-memory-access=allow",
            "--enable-native-access=ALL-UNNAMED"));
    command.addAll(
        List.of("-cp", System.getProperty("java.class.path"), BulkProcess.class.getName()));
    command.addAll(List.of(arguments));
    return new BulkProcess(
        new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start());
  }

  /** Of a process that serves. */
  InetSocketAddress address() throws IOException {
    return loopback(output.readLine());
  }

  private static InetSocketAddress loopback(String port) {
    return new InetSocketAddress(BulkTransport.LOOPBACK.getAddress(), Integer.parseInt(port));
  }

  void kill() {
    process.destroyForcibly();
  }

  @Override
  public void close() throws InterruptedException {
    process.destroyForcibly().waitFor();
  }

  /**
   * CARRIER is tcp, tls: and a file of {@link Certificates}, which {@link #MEDIA} and a folder for
   * Aeron may follow, or such a folder alone: {@code CARRIER serve} or {@code CARRIER push PORT};
   * ends with its standard input.
   */
  public static void main(String[] args) throws Exception {
    var transport =
        new ConnectedTransport(
            BulkTransportContract.KEY,
            BulkTransportContract.LIMITS,
            args[0].startsWith(TLS)
                ? Certificates.circle(Path.of(args[0].substring(4).split(MEDIA)[0]))
                : null,
            carriers(args[0]),
            () -> {});
    if (args[1].equals("push")) {
      var endless = new Offer(new byte[0], new Pattern(1).source(1L << 50));
      transport.connect(loopback(args[2])).push(endless);
    } else {
      var shelf = new Shelf();
      shelf.sources.put("s", new Pattern(1).source(1L << 50));
      System.out.println(transport.serve(BulkTransport.LOOPBACK, shelf).address().getPort());
      System.in.readAllBytes();
    }
  }

  private static Carrier.Factory carriers(String carrier) throws IOException {
    boolean encrypted = carrier.startsWith(TLS);
    if (carrier.equals("tcp") || encrypted && !carrier.contains(MEDIA)) {
      return SocketCarrier::new;
    }
    var folder = encrypted ? carrier.split(MEDIA)[1] : carrier;
    var media = AeronMedia.start(AeronSettings.in(Path.of(folder)));
    return encrypted
        ? link -> new BlockCipher(new AeronCarrier(link, media), link.peer())
        : link -> new AeronCarrier(link, media);
  }
}
