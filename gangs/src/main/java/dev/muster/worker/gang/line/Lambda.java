package dev.muster.worker.gang.line;

import java.io.InvalidObjectException;
import java.io.ObjectStreamException;
import java.io.Serializable;
import java.lang.invoke.SerializedLambda;

/**
 * A lambda on its way: the class that has its body, the names that its call site has, and what it
 * captured. Java's own form names the class as an object, which would open the filter of {@link
 * Values} to every class.
 */
record Lambda(String owner, int kind, String[] names, Object[] captured) implements Serializable {
  static Lambda of(SerializedLambda lambda) {
    var captured = new Object[lambda.getCapturedArgCount()];
    for (int i = 0; i < captured.length; i++) {
      captured[i] = lambda.getCapturedArg(i);
    }
    String[] names = {
      lambda.getFunctionalInterfaceClass(),
      lambda.getFunctionalInterfaceMethodName(),
      lambda.getFunctionalInterfaceMethodSignature(),
      lambda.getImplClass(),
      lambda.getImplMethodName(),
      lambda.getImplMethodSignature(),
      lambda.getInstantiatedMethodType()
    };
    return new Lambda(
        lambda.getCapturingClass().replace('/', '.'), lambda.getImplMethodKind(), names, captured);
  }

  /** Only its own class can make it again, by a method that javac has put there. */
  private Object readResolve() throws ObjectStreamException {
    try {
      var type = Class.forName(owner);
      var make = type.getDeclaredMethod("$deserializeLambda$", SerializedLambda.class);
      make.setAccessible(true);
      return make.invoke(
          null,
          new SerializedLambda(
              type, names[0], names[1], names[2], kind, names[3], names[4], names[5], names[6],
              captured));
    } catch (ReflectiveOperationException | RuntimeException e) {
      var failed = new InvalidObjectException("no such lambda: class=" + owner + " error=" + e);
      failed.initCause(e);
      throw failed;
    }
  }
}
