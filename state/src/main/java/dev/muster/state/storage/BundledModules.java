package dev.muster.state.storage;

import java.io.IOException;
import java.net.JarURLConnection;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;

/**
 * Loads the modules for object stores and for Kubernetes that come with the command, from the
 * folder {@code muster-storage} beside this module's jar.
 *
 * <p>These modules are not on the class path, so that a run which saves to a folder opens none of
 * their jars. Their libraries take precedence over those of the class path, where a trainer may
 * have another version of the same SDK.
 */
final class BundledModules extends URLClassLoader {
  private static final String FOLDER = "muster-storage";

  private static BundledModules loader;

  private BundledModules(URL[] jars, ClassLoader parent) {
    super(FOLDER, jars, parent);
  }

  /** Returns the one loader of this process. It has no jars if Muster is embedded as a library. */
  static synchronized ClassLoader loader() throws IOException {
    if (loader == null) {
      var parent = BundledModules.class.getClassLoader();
      loader = new BundledModules(jars(parent), parent);
    }
    return loader;
  }

  /** A trainer's class path may have its own copy of this module before the command's copy. */
  private static URL[] jars(ClassLoader parent) throws IOException {
    var self = BundledModules.class.getName().replace('.', '/') + ".class";
    for (var copy : Collections.list(parent.getResources(self))) {
      if (copy.openConnection() instanceof JarURLConnection jar
          && jar.getJarFileURL().getProtocol().equals("file")) {
        var folder = Path.of(URI.create(jar.getJarFileURL().toString())).resolveSibling(FOLDER);
        if (Files.isDirectory(folder)) {
          return jarsIn(folder);
        }
      }
    }
    return new URL[0];
  }

  private static URL[] jarsIn(Path folder) throws IOException {
    var jars = new ArrayList<URL>();
    try (var files = Files.newDirectoryStream(folder, "*.jar")) {
      for (var file : files) {
        jars.add(file.toUri().toURL());
      }
    }
    return jars.toArray(URL[]::new);
  }

  @Override
  protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
    synchronized (getClassLoadingLock(name)) {
      var loaded = findLoadedClass(name);
      if (loaded != null) {
        return loaded;
      }
      try {
        return findClass(name);
      } catch (ClassNotFoundException notBundled) {
        return super.loadClass(name, resolve);
      }
    }
  }
}
