package dev.muster.cli.plan;

import com.fasterxml.jackson.dataformat.csv.CsvMapper;
import com.fasterxml.jackson.dataformat.csv.CsvSchema;
import dev.muster.planner.Layout;
import dev.muster.planner.Layout.Recompute;
import dev.muster.planner.MeasuredSteps.Step;
import dev.muster.planner.ParallelDegrees;
import dev.muster.planner.TransformerSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** Reads a table of measured step times, one layout per line. Single use. */
public final class StepTable {
  private static final CsvMapper CSV = new CsvMapper();
  private static final int VOCABULARY = 51_200; // GPT-2's, as Megatron-LM pads it
  private static final int SIZE_MAX = 1 << 20;
  private static final int CHUNKS_MAX = 32;
  private static final Pattern NUMBER = Pattern.compile("\\+?\\d+([.,]\\d+)?([eE][-+]?\\d+)?");
  private static final Pattern THOUSANDS = Pattern.compile("[1-9]\\d{0,2},\\d{3}");

  /** By Muster's name, and by that in vTrain's tables. */
  private enum Column {
    MS("iterationtimems"),
    BATCH("globalbatch"),
    MICRO_BATCH("microbatchsize"),
    TP("tensorparallelism"),
    PP("pipelineparallelism"),
    DP("dataparallelism"),
    CHUNKS("interleave"),
    HIDDEN("hiddensize"),
    HEADS("attentionheads"),
    LAYERS("numlayers"),
    SEQ("sequencelength"),
    VOCABULARY("vocabsize");

    private final String other;

    Column(String other) {
      this.other = other;
    }

    boolean isCalled(String title) {
      var plain = title.toLowerCase(Locale.ROOT).replaceAll("[^a-z]", "");
      return plain.equals(other) || plain.equals(toString().replace("-", ""));
    }

    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  private final Optional<TransformerSpec> model;
  private final Recompute recompute;
  private final Map<Column, Integer> places = new EnumMap<>(Column.class);
  private char separator;
  private int width; // cells of the line of titles

  /**
   * For steps that computed this again.
   *
   * @param model the model for all lines, unless the table gives the sizes of GPTs
   */
  public StepTable(Optional<TransformerSpec> model, Recompute recompute) {
    this.model = model;
    this.recompute = recompute;
  }

  /**
   * At least one step.
   *
   * @throws IllegalArgumentException names the line that cannot be read, and why
   */
  public List<Step> read(String name, String text) {
    var steps = new ArrayList<Step>();
    var lines = text.lines().toList();
    for (int at = 0; at < lines.size(); at++) {
      var line = lines.get(at);
      try {
        if (places.isEmpty()) {
          titles(line);
        } else if (!line.matches("[\\s,;\"]*|#.*")) {
          steps.add(step(cells(line)));
        }
      } catch (IllegalArgumentException e) {
        throw new IllegalArgumentException(
            "%s, line %d: %s".formatted(name, at + 1, e.getMessage()));
      }
    }
    if (steps.isEmpty()) {
      throw new IllegalArgumentException(
          name + " has no rows below a header such as batch,micro-batch,tp,pp,dp,ms");
    }
    return steps;
  }

  /** Whatever stands above them is passed over. */
  private void titles(String line) {
    separator = line.contains("\t") ? '\t' : line.contains(";") ? ';' : ',';
    var titles = cells(line);
    if (titles.stream().noneMatch(Column.MS::isCalled)) {
      return;
    }
    width = titles.size();
    for (int place = 0; place < width; place++) {
      for (var column : Column.values()) {
        if (column.isCalled(titles.get(place)) && places.put(column, place) != null) {
          throw new IllegalArgumentException("two columns specify " + column);
        }
      }
    }
  }

  private List<String> cells(String line) {
    try {
      var reader =
          CSV.readerForListOf(String.class)
              .with(CsvSchema.emptySchema().withColumnSeparator(separator));
      return line.isBlank() ? List.of() : reader.readValue(line);
    } catch (IOException e) {
      throw new IllegalArgumentException("a quotation mark is missing, or text follows one");
    }
  }

  private Step step(List<String> cells) {
    if (cells.stream().skip(width).anyMatch(cell -> !cell.isBlank())) {
      throw new IllegalArgumentException("it has more cells than the header has columns");
    }
    var cut =
        new ParallelDegrees(
            size(cells, Column.TP), 1, size(cells, Column.PP), size(cells, Column.DP));
    int batch = size(cells, Column.BATCH);
    cut.requireFit(batch);
    int micro = size(cells, Column.MICRO_BATCH);
    if (batch / cut.data() % micro != 0) {
      throw new IllegalArgumentException(
          "a replica's %d sequences do not divide into micro-batches of %d"
              .formatted(batch / cut.data(), micro));
    }
    int chunks = places.containsKey(Column.CHUNKS) ? size(cells, Column.CHUNKS) : 1;
    var card = model(cells);
    if (chunks > CHUNKS_MAX || cut.stages() > card.layers()) {
      throw new IllegalArgumentException(
          "a stage needs at least one layer, so it has at most %d chunks".formatted(CHUNKS_MAX));
    }
    var layout =
        Layout.of(cut.tensor(), cut.stages(), cut.data(), micro, recompute).interleaved(chunks);
    return new Step(card, layout, batch, number(cells, Column.MS) / 1e3);
  }

  private TransformerSpec model(List<String> cells) {
    if (model.isPresent() && !places.containsKey(Column.HIDDEN)) {
      if (places.containsKey(Column.LAYERS)) {
        throw new IllegalArgumentException("the table has a column layers, but no column hidden");
      }
      return places.containsKey(Column.SEQ)
          ? model.get().over(size(cells, Column.SEQ))
          : model.get();
    }
    int words = places.containsKey(Column.VOCABULARY) ? size(cells, Column.VOCABULARY) : VOCABULARY;
    return TransformerSpec.gpt(
        "the model",
        size(cells, Column.LAYERS),
        size(cells, Column.HIDDEN),
        size(cells, Column.HEADS),
        words,
        size(cells, Column.SEQ));
  }

  private int size(List<String> cells, Column column) {
    double value = number(cells, column);
    if (value != Math.rint(value) || value > SIZE_MAX) {
      throw new IllegalArgumentException(
          "%s must be a whole number up to %d: %s".formatted(column, SIZE_MAX, value));
    }
    return (int) value;
  }

  private double number(List<String> cells, Column column) {
    if (!places.containsKey(column)) {
      throw new IllegalArgumentException("the table has no column " + column);
    }
    var cell = places.get(column) < cells.size() ? cells.get(places.get(column)).strip() : "";
    boolean plain =
        NUMBER.matcher(cell).matches() && (separator == ';' || !THOUSANDS.matcher(cell).matches());
    double value = plain ? Double.parseDouble(cell.replace(',', '.')) : 0;
    if (value == 0 || Double.isInfinite(value)) {
      throw new IllegalArgumentException(
          "%s must be a number above 0, without a unit or thousands separators: \"%s\""
              .formatted(column, cell.replaceAll("\\p{Cc}", "?")));
    }
    return value;
  }
}
