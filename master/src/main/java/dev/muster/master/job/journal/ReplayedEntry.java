package dev.muster.master.job.journal;

import dev.muster.protocol.Generation;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * One entry of a journal, handled again.
 *
 * @param entry what was recorded
 * @param decisions what came out this time
 * @param generation the generation of the job's group after this entry
 */
public record ReplayedEntry(JournalEntry entry, List<String> decisions, Generation generation) {
  private static final Pattern BLANKS = Pattern.compile("\\s+");
  private static final Pattern FACT = Pattern.compile("[\\d=]");

  /** A minus sign is part of its number. */
  private static final Pattern SURROUNDING_PUNCTUATION =
      Pattern.compile("^[\\p{Punct}&&[^=-]]+|[\\p{Punct}&&[^=]]+$");

  /** Whether the same was decided as then, in the same order. */
  public boolean same() {
    return same(entry.decisions(), decisions);
  }

  /**
   * Whether two lists of {@code topic: text} hold the same decisions in the same order.
   *
   * <p>Wording is no part of a decision, so that a release can reword its events and still replay
   * older journals. Two decisions are the same if their topics and their facts are. A fact is a
   * token of the text that holds a digit or {@code =}; the order of facts and the punctuation
   * around them do not count. A name without a digit is a fact only as {@code key=name}.
   */
  public static boolean same(List<String> recorded, List<String> decided) {
    return recorded.size() == decided.size()
        && IntStream.range(0, recorded.size()).allMatch(i -> same(recorded.get(i), decided.get(i)));
  }

  private static boolean same(String recorded, String decided) {
    return recorded.equals(decided)
        || (topic(recorded).equals(topic(decided)) && facts(recorded).equals(facts(decided)));
  }

  private static String topic(String decision) {
    return decision.split(": ", 2)[0];
  }

  private static List<String> facts(String decision) {
    return BLANKS
        .splitAsStream(decision)
        .filter(FACT.asPredicate())
        .map(token -> SURROUNDING_PUNCTUATION.matcher(token).replaceAll(""))
        .sorted()
        .toList();
  }
}
