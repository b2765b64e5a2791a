package dev.muster.worker.actor;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import java.io.IOException;
import java.net.URL;
import java.util.Collections;
import java.util.Enumeration;
import java.util.regex.Pattern;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Starts actor systems that are part of no cluster. Pekko parses the defaults of every module on
 * the class path and loads the serializers that they name, which doubles the time to start; these
 * systems see the defaults of the local modules only.
 */
public final class LocalActors {
  private static final Pattern CLUSTER_JAR =
      Pattern.compile("/pekko-(cluster|remote|coordination)[^/]*\\.jar!");
  private static final Pattern CLUSTER_OR_STREAM_JAR =
      Pattern.compile("/pekko-(cluster|remote|coordination|stream|persistence)[^/]*\\.jar!");

  private LocalActors() {}

  /** Starts one with these settings over Pekko's defaults; system properties win over both. */
  public static ActorSystem<Void> start(String name, Config settings) {
    return create(name, settings, withoutDefaultsOf(CLUSTER_JAR));
  }

  /** Starts one that has only actors and timers. */
  public static ActorSystem<Void> startWithoutStreams(String name, Config settings) {
    return create(name, settings, withoutDefaultsOf(CLUSTER_OR_STREAM_JAR));
  }

  private static ActorSystem<Void> create(String name, Config settings, ClassLoader loader) {
    var config =
        ConfigFactory.defaultOverrides()
            .withFallback(settings)
            .withFallback(ConfigFactory.defaultReference(loader))
            .resolve();
    return ActorSystem.create(
        Behaviors.empty(), name, BootstrapSetup.create(config).withClassloader(loader));
  }

  /** Returns a class loader that hides the defaults of the jars whose paths match. */
  public static ClassLoader withoutDefaultsOf(Pattern jars) {
    return new WithoutDefaults(jars);
  }

  private static final class WithoutDefaults extends ClassLoader {
    private final Pattern jars;

    WithoutDefaults(Pattern jars) {
      super(LocalActors.class.getClassLoader());
      this.jars = jars;
    }

    @Override
    public Enumeration<URL> getResources(String name) throws IOException {
      var found = Collections.list(super.getResources(name));
      if (name.equals("reference.conf")) {
        found.removeIf(url -> jars.matcher(url.getPath()).find());
      }
      return Collections.enumeration(found);
    }
  }
}
