package dev.muster.master.jmx;

import dev.muster.protocol.run.Event;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import javax.management.InstanceAlreadyExistsException;
import javax.management.InstanceNotFoundException;
import javax.management.JMException;
import javax.management.MBeanServer;
import javax.management.NotificationBroadcasterSupport;
import javax.management.NotificationEmitter;
import javax.management.ObjectName;

/**
 * The beans of one master. {@link #publish} and {@link #event} replace what readers see and return
 * at once; any thread may call them. A bean appears with its first snapshot and goes with {@link
 * #close}, a worker's when it is in no snapshot any more.
 */
public final class MusterBeans implements AutoCloseable {
  public static final String DOMAIN = "dev.muster";

  private static final ObjectName EVENTS = name("type=Events");
  private static final NotificationEmitter SILENT = new NotificationBroadcasterSupport();

  private final MBeanServer server;
  private final JobOperations operations;
  private final EventRing events = new EventRing();
  private final JmxNotifier notices = new JmxNotifier();
  private final Set<ObjectName> registered = new HashSet<>();
  private final Map<String, PublishedJob> jobs = new TreeMap<>();
  private final Map<String, PublishedNode> nodes = new HashMap<>();
  private final Map<Process, PublishedWorker> workers = new HashMap<>();
  private PublishedMaster master;
  private volatile Map<String, Long> workerBytes = Map.of();

  /** By which a worker is known; much cheaper than the name of its bean. */
  private record Process(String node, int number) {
    ObjectName bean() {
      return name("type=Worker,node=" + value(node) + ",number=" + number);
    }
  }

  public MusterBeans(MBeanServer server, Operator operator) {
    this.server = server;
    this.operations = new JobOperations(operator);
    register(EVENTS, events, EventsMXBean.class, notices);
  }

  public synchronized void publish(MasterSnapshot snapshot) {
    if (master == null) {
      master = new PublishedMaster(snapshot, operations);
      register(name("type=Master"), master, MasterMXBean.class, SILENT);
    } else {
      master.publish(snapshot);
    }
    var bytes = new HashMap<String, Long>();
    var hosts = new HashMap<String, HostRow>();
    for (var host : snapshot.hosts()) {
      hosts.put(host.node(), host);
      bytes.putAll(host.workerBytes());
    }
    for (var node : snapshot.nodes()) {
      var host = hosts.get(node.node()); // null: it has come just now
      publish(
          new PublishedNode.Rows(
              node, host == null ? HostRow.silent(node.node(), Double.NaN) : host));
    }
    workerBytes = bytes;
  }

  private void publish(PublishedNode.Rows rows) {
    var node = nodes.get(rows.node().node());
    if (node == null) {
      node = new PublishedNode(rows, operations);
      nodes.put(rows.node().node(), node);
      register(name("type=Node,node=" + value(rows.node().node())), node, NodeMXBean.class, SILENT);
    } else {
      node.publish(rows);
    }
  }

  public synchronized void publish(JobSnapshot snapshot) {
    operations.published(snapshot.progress().generation());
    var job = jobs.get(snapshot.job());
    if (job == null) {
      job = new PublishedJob(snapshot, operations);
      jobs.put(snapshot.job(), job);
      register(job, ",job=" + value(snapshot.job()));
    } else {
      job.publish(snapshot);
    }
    publish(snapshot.workers());
  }

  private void register(PublishedJob job, String key) {
    register(name("type=Job" + key), job, JobMXBean.class, SILENT);
    var group = new PublishedGroup(job, operations);
    register(name("type=Group" + key), group, GroupMXBean.class, SILENT);
    var checkpoints = new PublishedCheckpoints(job, events, operations);
    register(name("type=Checkpoints" + key), checkpoints, CheckpointsMXBean.class, SILENT);
    register(name("type=Data" + key), new PublishedData(job, events), DataMXBean.class, SILENT);
  }

  /** Appends to the ring of recent events, and tells subscribers of what they want to know. */
  public void event(Event event) {
    notices.tell(EVENTS, events.add(event));
  }

  private void publish(List<JobSnapshot.WorkerSnapshot> living) {
    var gone = new HashSet<>(workers.keySet());
    for (var worker : living) {
      var process = new Process(worker.node(), worker.number());
      gone.remove(process);
      var bean = workers.get(process);
      if (bean == null) {
        bean = new PublishedWorker(worker, id -> workerBytes.getOrDefault(id, -1L), operations);
        workers.put(process, bean);
        register(process.bean(), bean, WorkerMXBean.class, SILENT);
      } else {
        bean.publish(worker);
      }
    }
    for (var process : gone) {
      workers.remove(process);
      unregister(process.bean());
    }
  }

  @Override
  public synchronized void close() {
    Set.copyOf(registered).forEach(this::unregister);
    notices.close();
    workers.clear();
    nodes.clear();
    jobs.clear();
    master = null;
  }

  private <T> void register(ObjectName name, T bean, Class<T> type, NotificationEmitter emitter) {
    try {
      server.registerMBean(new DescribedBean(bean, type, emitter), name);
      registered.add(name);
    } catch (InstanceAlreadyExistsException taken) {
      throw new IllegalStateException(
          "MBean exists: name=" + name + "; one master per MBeanServer: close the other one first",
          taken);
    } catch (JMException e) {
      throw new IllegalStateException("cannot register MBean: name=" + name, e);
    }
  }

  private void unregister(ObjectName name) {
    registered.remove(name);
    try {
      server.unregisterMBean(name);
    } catch (InstanceNotFoundException gone) {
      // a JMX client has already removed it, which is what we wanted
    } catch (JMException e) {
      throw new IllegalStateException("cannot unregister MBean: name=" + name, e);
    }
  }

  private static ObjectName name(String keys) {
    try {
      return new ObjectName(DOMAIN + ":" + keys);
    } catch (JMException e) {
      throw new IllegalArgumentException("bad MBean name: keys=" + keys, e);
    }
  }

  /** Quoted when it holds what a name may not. */
  private static String value(String text) {
    return text.matches("[^:,=*?\"\\s]+") ? text : ObjectName.quote(text);
  }
}
