package dev.muster.e2e;

import com.sun.tools.attach.VirtualMachine;
import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FolderRun;
import dev.muster.cli.attach.Status;
import dev.muster.cli.attach.StatusTable;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import javax.management.JMX;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;
import org.apache.pekko.cluster.ClusterNodeMBean;

/** Prints Pekko Cluster's own MBean and the status of a master. It runs on that master's host. */
final class ClusterBeanReader {
  private ClusterBeanReader() {}

  /** The argument is the run folder. */
  public static void main(String[] arguments) throws Exception {
    var folder = new RunFolder(Path.of(arguments[0]));
    long pid = RunFiles.read(folder.master(), MasterFile.class).orElseThrow(IOException::new).pid();
    var url = VirtualMachine.attach(Long.toString(pid)).startLocalManagementAgent();
    try (var connector = JMXConnectorFactory.connect(new JMXServiceURL(url))) {
      var cluster =
          JMX.newMBeanProxy(
              connector.getMBeanServerConnection(),
              new ObjectName("pekko:type=Cluster"),
              ClusterNodeMBean.class);
      System.out.println(cluster.getMemberStatus() + " among " + cluster.getMembers());
      var view = new ConsoleClient(new FolderRun(folder).requireConsole()).view();
      StatusTable.lines(Status.of(view, List.of())).forEach(System.out::println);
    }
  }
}
