import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Element;

/**
 * Prints what a green build did not show: tests that were skipped, by reason, and the slowest
 * classes. Reads Surefire's reports.
 *
 * <pre>
 * java TestSummary.java CHECKOUT SINCE NOTE
 * </pre>
 *
 * <p>SINCE is the start of the build, such as 2026-01-31T12:00:00Z; older reports are ignored. NOTE
 * says which tests the build selected.
 */
public final class TestSummary {
  private final Map<String, List<String>> skipped = new TreeMap<>();
  private final Map<String, Double> seconds = new TreeMap<>();
  private int passed;
  private int failed;

  public static void main(String[] arguments) throws Exception {
    var summary = new TestSummary();
    var parser = DocumentBuilderFactory.newInstance().newDocumentBuilder();
    for (var report : reports(Path.of(arguments[0]), Instant.parse(arguments[1]))) {
      var suite = parser.parse(report.toFile()).getDocumentElement();
      var tests = suite.getElementsByTagName("testcase");
      if (suite.hasAttribute("time") && tests.getLength() > 0) { // pytest's is in its caller's
        var type = suite.getAttribute("name").replaceFirst(".*\\.", "");
        summary.seconds.merge(type, Double.valueOf(suite.getAttribute("time")), Double::sum);
      }
      for (int i = 0; i < tests.getLength(); i++) {
        summary.add((Element) tests.item(i));
      }
    }
    summary.print(arguments[2]);
  }

  /** Each class with its seconds, the slowest first. */
  private List<String> times(String format) {
    return seconds.entrySet().stream()
        .sorted(Map.Entry.<String, Double>comparingByValue().reversed())
        .map(entry -> String.format(Locale.ROOT, format, entry.getKey(), entry.getValue()))
        .toList();
  }

  private static List<Path> reports(Path checkout, Instant since) throws IOException {
    var pattern = checkout.getFileSystem().getPathMatcher("glob:*/target/surefire-*/TEST-*.xml");
    try (var found =
        Files.find(
            checkout,
            4,
            (file, attributes) ->
                pattern.matches(checkout.relativize(file))
                    && !attributes.lastModifiedTime().toInstant().isBefore(since))) {
      return found.sorted().toList();
    }
  }

  private void add(Element test) {
    var type = test.getAttribute("classname").replaceFirst(".*\\.", "");
    var skip = child(test, "skipped");
    if (skip != null) {
      skipped.computeIfAbsent(reason(skip), reason -> new ArrayList<>()).add(type);
    } else if (child(test, "failure", "error") != null) {
      failed++;
    } else {
      passed++;
    }
  }

  private static Element child(Element test, String... names) {
    for (var name : names) {
      if (test.getElementsByTagName(name).item(0) instanceof Element found) {
        return found;
      }
    }
    return null;
  }

  /** Surefire has the text of an assumption in the message or only in the stack trace. */
  private static String reason(Element outcome) {
    var text = outcome.getAttribute("message");
    return (text.isBlank() ? outcome.getTextContent() : text)
        .strip()
        .lines()
        .findFirst()
        .orElse("no reason given")
        .replaceFirst("^.*Assumption failed: ", "");
  }

  private void print(String note) {
    System.out.println();
    System.out.println(note);
    skipped.forEach((reason, tests) ->
        System.out.printf(
            "Skipped, %s: %d in %s%n",
            reason, tests.size(), String.join(", ", tests.stream().distinct().toList())));
    System.out.println(
        "Slowest: " + String.join(", ", times("%s %.0f s").stream().limit(5).toList()));
    System.out.printf(
        "Tests: %d passed, %d failed, %d skipped%n",
        passed, failed, skipped.values().stream().mapToInt(List::size).sum());
  }
}
