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
      Pattern.compile("/pekko-(cluster|remote|distributed-data|coordination)[^/]*\\.jar!");

  private LocalActors() {}

  /** Starts one with these settings over Pekko's defaults; system properties win over both. */
  public static ActorSystem<Void> start(String name, Config settings) {
    var loader = new WithoutClusterDefaults();
    var config =
        ConfigFactory.defaultOverrides()
            .withFallback(settings)
            .withFallback(ConfigFactory.defaultReference(loader))
            .resolve();
    return ActorSystem.create(
        Behaviors.empty(), name, BootstrapSetup.create(config).withClassloader(loader));
  }

  private static final class WithoutClusterDefaults extends ClassLoader {
    WithoutClusterDefaults() {
      super(LocalActors.class.getClassLoader());
    }

    @Override
    public Enumeration<URL> getResources(String name) throws IOException {
      var found = Collections.list(super.getResources(name));
      if (name.equals("reference.conf")) {
        found.removeIf(url -> CLUSTER_JAR.matcher(url.getPath()).find());
      }
      return Collections.enumeration(found);
    }
  }
}
