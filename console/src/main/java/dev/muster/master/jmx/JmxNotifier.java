package dev.muster.master.jmx;

import dev.muster.protocol.run.Anomaly;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.management.MBeanNotificationInfo;
import javax.management.Notification;
import javax.management.NotificationBroadcasterSupport;
import javax.management.ObjectName;

/**
 * Tells subscribers of failures, recoveries, anomalies and checkpoints as they come. Runs on its
 * own thread, so that a slow subscriber does not block the master.
 */
final class JmxNotifier extends NotificationBroadcasterSupport implements AutoCloseable {
  static final String FAILURE = "dev.muster.failure";
  static final String RECOVERY = "dev.muster.recovery";
  static final String ANOMALY = "dev.muster.anomaly";
  static final String SCHEDULER = "dev.muster.scheduler";
  static final String CHECKPOINT = "dev.muster.checkpoint";

  private static final Map<String, String> TYPES =
      Map.of(
          "worker.exited",
          FAILURE,
          "worker.hung",
          FAILURE,
          "worker.late",
          FAILURE,
          "node.lost",
          FAILURE,
          "recovery.done",
          RECOVERY,
          "checkpoint.committed",
          CHECKPOINT);

  private final ExecutorService teller;

  JmxNotifier() {
    this(
        Executors.newSingleThreadExecutor(
            Thread.ofPlatform().daemon().name("jmx-notices").factory()));
  }

  private JmxNotifier(ExecutorService teller) {
    super((Executor) teller, INFO);
    this.teller = teller;
  }

  private static final MBeanNotificationInfo INFO =
      new MBeanNotificationInfo(
          new String[] {FAILURE, RECOVERY, ANOMALY, CHECKPOINT, SCHEDULER},
          Notification.class.getName(),
          "A worker or node was lost, training recovered, an anomaly was found, a checkpoint was"
              + " saved, or a node was requested or released; the user data are the fields of the"
              + " event, as text");

  /** To those who have subscribed, if it is of a kind that is told. */
  void tell(ObjectName source, EventsMXBean.EventRow event) {
    var type = event.topic().startsWith(Anomaly.TOPIC) ? ANOMALY : TYPES.get(event.topic());
    type = event.topic().startsWith("scheduler.") ? SCHEDULER : type;
    if (type != null) {
      var notice =
          new Notification(type, source, event.sequence(), event.atEpochMillis(), event.text());
      var fields = new TreeMap<>(event.fields());
      if (type.equals(ANOMALY)) {
        fields.put("kind", event.topic().substring(Anomaly.TOPIC.length()));
      }
      notice.setUserData(fields);
      sendNotification(notice);
    }
  }

  @Override
  public void close() {
    teller.shutdown();
  }
}
