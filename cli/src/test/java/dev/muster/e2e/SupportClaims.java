package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.suite.RoutineCases;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Fails a test that the support table links to, unless its runs show what the table says. */
public final class SupportClaims {
  private static final ExtensionContext.Namespace NAMESPACE =
      ExtensionContext.Namespace.create(SupportClaims.class);

  /**
   * The claims of a parameterized test whose case has not come yet. JUnit closes it at the end.
   *
   * @param routine the number of its {@link RoutineCases}; a run of only these leaves claims open
   */
  private record Open(Set<SupportTable.Claim> claims, AtomicInteger cases, int routine)
      implements AutoCloseable {
    @Override
    public void close() {
      if (cases.get() > routine) {
        assertThat(claims).as("docs/support.md names cases that the test lacks").isEmpty();
      }
    }
  }

  private SupportClaims() {}

  /** Call after each test. The evidence is read only for a linked test that has passed. */
  public static void check(ExtensionContext test, Supplier<List<RunEvidence>> evidence) {
    var method = test.getRequiredTestMethod().getName();
    var file = "/" + test.getRequiredTestClass().getSimpleName() + ".java";
    var claims =
        SupportTable.claims().stream()
            .filter(claim -> claim.method().equals(method) && claim.file().endsWith(file))
            .toList();
    if (claims.isEmpty()) {
      return;
    }
    var sample = test.getRequiredTestMethod().getAnnotation(RoutineCases.class);
    int routine = sample == null ? 0 : sample.value().length;
    var open =
        test.getParent()
            .orElseThrow()
            .getStore(NAMESPACE)
            .computeIfAbsent(
                method,
                _ -> new Open(new HashSet<>(claims), new AtomicInteger(), routine),
                Open.class);
    open.cases().incrementAndGet();
    var due = claims.stream().filter(claim -> isOfCase(claim, test.getDisplayName())).toList();
    due.forEach(open.claims()::remove);
    if (!due.isEmpty() && test.getExecutionException().isEmpty()) {
      var runs = evidence.get();
      assertThat(due)
          .as("the claims of docs/support.md that none of these runs shows: %s", runs)
          .filteredOn(claim -> runs.stream().noneMatch(run -> run.shows(claim)))
          .isEmpty();
    }
  }

  private static boolean isOfCase(SupportTable.Claim claim, String name) {
    var ending = Pattern.compile("[]=] \"?" + Pattern.quote(claim.argument()) + "\"?$");
    return claim.argument().isEmpty() || ending.matcher(name).find();
  }
}
