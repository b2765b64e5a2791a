package dev.muster.master.journal;

import java.io.IOException;
import java.util.Map;

/**
 * All that an object holds, as bytes, and back into another one. So a core with a state of many
 * parts is kept without a second description of each of them, which would have to be changed with
 * every part.
 *
 * <p>Fields that are {@code transient} stay what the constructor made of them: functions, and what
 * belongs to the process. An object that a constructor has made is filled, not replaced, so
 * functions that know it go on knowing it. The bytes name the fields of each class; a version in
 * which one of them has changed refuses them.
 */
public final class ObjectGraph {
  private ObjectGraph() {}

  /** The classes have changed since the bytes were written. */
  public static final class ChangedException extends IOException {
    private static final long serialVersionUID = 1;

    ChangedException(String message) {
      super(message);
    }
  }

  /**
   * The bytes of an object and all that it holds.
   *
   * @param given not written; the reader has its own
   * @throws IllegalStateException something can be kept by no means: a defect
   */
  public static byte[] write(Object root, Map<Class<?>, ?> given) {
    return new GraphWriter(given.keySet()).write(root);
  }

  /**
   * Makes an object what another one was.
   *
   * @param fresh an object of the class that was written; broken when this fails
   * @param given by class, to stand for what was given at writing
   * @throws ChangedException another version wrote it
   * @throws IOException damaged
   */
  public static void read(byte[] bytes, Object fresh, Map<Class<?>, ?> given) throws IOException {
    new GraphReader(given).read(bytes, fresh);
  }
}
