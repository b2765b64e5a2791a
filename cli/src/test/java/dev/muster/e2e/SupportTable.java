package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** The tables of {@code docs/support.md}. */
public final class SupportTable {
  private static final String PAGE = Manual.read("docs/support.md");
  private static final Pattern LINK = Pattern.compile("\\[([^]]+)]\\[([^]]+)]");

  /** The columns that make claims, in their order. */
  public enum Column {
    CPU,
    GPU,
    SHRINK,
    GROW,
    VERSION
  }

  /**
   * A cell's link to the test that shows it.
   *
   * @param setup the row's framework and strategy
   * @param value a recovery level, {@code yes}, or a library and its version
   * @param file the test's source, relative to the page
   * @param argument names one case of a parameterized test; empty: the claim holds for each case
   */
  public record Claim(
      String setup, Column column, String value, String file, String method, String argument) {}

  private SupportTable() {}

  /** Returns the names of the recovery levels, as the manual explains them. */
  public static List<String> levels() {
    var page = Manual.read("docs/how-recovery-works.md");
    return rows(page, "The four levels").stream().map(List::getFirst).toList();
  }

  /** Returns the cells of each row of the table below this heading. */
  private static List<List<String>> rows(String page, String heading) {
    var rows =
        page.split("## " + heading)[1]
            .split("\n## ")[0]
            .lines()
            .filter(line -> line.startsWith("| "))
            .skip(2)
            .map(line -> List.of(line.substring(2).split(" \\| ?")))
            .toList();
    assertThat(rows).isNotEmpty();
    return rows;
  }

  /** Returns all claims, and fails on a cell that is neither a claim nor a word for none. */
  public static List<Claim> claims() {
    var claims = new ArrayList<Claim>();
    for (var row : rows(PAGE, "Support table")) {
      assertThat(row).hasSize(2 + Column.values().length);
      var setup = (row.get(0) + ", " + row.get(1)).replaceAll("]\\([^)]*\\)|[\\[`]", "");
      for (var column : Column.values()) {
        var cell = row.get(2 + column.ordinal());
        if (column != Column.VERSION && !cell.matches("no|not tested")) {
          claims.add(claim(setup, column, "", cell));
        } else if (column == Column.VERSION && !cell.equals("built in")) {
          var words = List.of(cell.split(",? "));
          words.stream()
              .skip(1)
              .forEach(link -> claims.add(claim(setup, column, words.getFirst() + " ", link)));
        }
      }
    }
    return claims;
  }

  private static Claim claim(String setup, Column column, String prefix, String cell) {
    var link = LINK.matcher(cell);
    assertThat(link.matches()).as("%s links to a test", cell).isTrue();
    var definition = "\\[" + Pattern.quote(link.group(2)) + "]: (\\S+) \"(\\w+) ?(.*)\"";
    var test = Pattern.compile(definition).matcher(PAGE);
    assertThat(test.find()).as("the link %s is defined", link.group(2)).isTrue();
    return new Claim(
        setup, column, prefix + link.group(1), test.group(1), test.group(2), test.group(3));
  }
}
