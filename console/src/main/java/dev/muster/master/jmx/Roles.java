package dev.muster.master.jmx;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import javax.management.MBeanServer;
import javax.management.ObjectName;
import javax.management.remote.JMXPrincipal;
import javax.management.remote.MBeanServerForwarder;
import javax.security.auth.Subject;

/**
 * What consoles on other machines may do. Both roles read all beans and hear their notifications;
 * the operator may call the operations of Muster's own. No role may create, remove or change a
 * bean, or call those of the JVM, by which one could run any program.
 */
final class Roles {
  static final String MONITOR = "monitor";
  static final String OPERATOR = "operator";

  private static final Set<String> CHANGES =
      Set.of("createMBean", "registerMBean", "unregisterMBean", "setAttribute", "setAttributes");

  /** Operations that only read. */
  private static final Set<String> READS = Set.of("since", "readOutput", "stack");

  /** The JVM's thread bean. Its queries are allowed, because JMX consoles show threads. */
  private static final String THREADS = "java.lang:type=Threading";

  private Roles() {}

  /** Before the server of the beans. */
  static MBeanServerForwarder forwarder(Logins logins) {
    var next = new AtomicReference<MBeanServer>();
    return (MBeanServerForwarder)
        Proxy.newProxyInstance(
            Roles.class.getClassLoader(),
            new Class<?>[] {MBeanServerForwarder.class},
            (_, method, arguments) -> {
              switch (method.getName()) {
                case "getMBeanServer" -> {
                  return next.get();
                }
                case "setMBeanServer" -> {
                  next.set((MBeanServer) arguments[0]);
                  return null;
                }
                default -> {
                  logins.requireValid();
                  require(method.getName(), arguments);
                }
              }
              try {
                return method.invoke(next.get(), arguments);
              } catch (InvocationTargetException failed) {
                throw failed.getCause();
              }
            });
  }

  private static void require(String method, Object[] arguments) {
    boolean allowed =
        method.equals("invoke")
            ? mayCall((ObjectName) arguments[0], (String) arguments[1])
            : !CHANGES.contains(method);
    if (!allowed) {
      throw new SecurityException(
          "not allowed: role=%s call=%s; operations of dev.muster are the operator's"
              .formatted(role(), method.equals("invoke") ? arguments[1] : method));
    }
  }

  private static boolean mayCall(ObjectName bean, String operation) {
    if (bean.getCanonicalName().equals(THREADS)) {
      return operation.startsWith("getThread") || operation.startsWith("find");
    }
    return bean.getDomain().equals(MusterBeans.DOMAIN)
        && (READS.contains(operation) || role().equals(OPERATOR));
  }

  /** Returns the role of the current caller; empty if the caller was not authenticated. */
  private static String role() {
    var subject = Subject.current();
    return subject == null
        ? ""
        : subject.getPrincipals(JMXPrincipal.class).stream()
            .map(JMXPrincipal::getName)
            .findFirst()
            .orElse("");
  }
}
