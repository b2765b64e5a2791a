package dev.muster.cli.attach;

import com.sun.tools.attach.AttachNotSupportedException;
import com.sun.tools.attach.VirtualMachine;
import dev.muster.master.jmx.GroupMXBean;
import dev.muster.master.jmx.MasterMXBean;
import dev.muster.master.jmx.NodeMXBean;
import dev.muster.master.jmx.OperationResult;
import java.io.IOException;
import java.lang.reflect.UndeclaredThrowableException;
import javax.management.JMX;
import javax.management.MBeanServerConnection;
import javax.management.MalformedObjectNameException;
import javax.management.ObjectName;
import javax.management.remote.JMXConnector;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/**
 * A connection to the beans of one master on this host, for the operations that its console does
 * not offer. One thread.
 */
public final class MasterConnection implements AutoCloseable {
  private final JMXConnector connector;
  private final MBeanServerConnection server;

  private MasterConnection(JMXConnector connector) throws IOException {
    this.connector = connector;
    this.server = connector.getMBeanServerConnection();
  }

  /**
   * @throws IOException no such process, another user's, or not a JVM
   */
  public static MasterConnection attach(long pid) throws IOException {
    try {
      var machine = VirtualMachine.attach(Long.toString(pid));
      try {
        return new MasterConnection(
            JMXConnectorFactory.connect(new JMXServiceURL(machine.startLocalManagementAgent())));
      } finally {
        machine.detach();
      }
    } catch (AttachNotSupportedException e) {
      throw new IOException(
          "cannot attach to the master: pid=" + pid + " cause=" + e.getMessage(), e);
    }
  }

  /**
   * Asks the job to go on with another number of workers and spares.
   *
   * @throws IOException the master is gone, or has no job yet
   */
  public OperationResult resize(int workers, int spares, String reason) throws IOException {
    var job =
        server.queryNames(name("type=Job,*"), null).stream()
            .findFirst()
            .orElseThrow(() -> new IOException("the master has no job yet"));
    var name = job.getKeyProperty("job");
    var group = name("type=Group,job=" + name);
    try {
      return JMX.newMXBeanProxy(server, group, GroupMXBean.class)
          .resize(workers, spares, reason, plain(name));
    } catch (UndeclaredThrowableException gone) {
      throw new IOException("the master does not answer: " + gone.getCause(), gone);
    }
  }

  /**
   * Asks that a node has no ranks for a while, or has some again.
   *
   * @throws IOException the master is gone, or knows no such node
   */
  public OperationResult rest(String node, boolean on, String reason) throws IOException {
    var name =
        server.queryNames(name("type=Node,*"), null).stream()
            .filter(each -> plain(each.getKeyProperty("node")).equals(node))
            .findFirst()
            .orElseThrow(() -> new IOException("the master knows no such node: node=" + node));
    var bean = JMX.newMXBeanProxy(server, name, NodeMXBean.class);
    try {
      return on ? bean.rest(reason, node) : bean.wake(reason, node);
    } catch (UndeclaredThrowableException gone) {
      throw new IOException("the master does not answer: " + gone.getCause(), gone);
    }
  }

  /**
   * Asks for another token for hosts that join, or for none.
   *
   * @throws IOException the master is gone
   */
  public OperationResult token(boolean another, String reason) throws IOException {
    var master = JMX.newMXBeanProxy(server, name("type=Master"), MasterMXBean.class);
    try {
      var run = master.getRun();
      return another ? master.rotateToken(reason, run) : master.withdrawToken(reason, run);
    } catch (UndeclaredThrowableException gone) {
      throw new IOException("the master does not answer: " + gone.getCause(), gone);
    }
  }

  private static String plain(String name) {
    return name.startsWith("\"") ? ObjectName.unquote(name) : name;
  }

  private static ObjectName name(String keys) throws IOException {
    try {
      return new ObjectName("dev.muster:" + keys);
    } catch (MalformedObjectNameException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void close() throws IOException {
    connector.close();
  }
}
