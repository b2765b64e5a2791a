package dev.muster.worker.preload;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * What a rank wrote of its imports ({@code muster_learning.py}). Pure.
 *
 * @param modules in the order in which they were looked for
 * @param own files of the user that were executed, with the time of their last change, ms
 * @param libraries folders of installed modules that were executed
 * @param changes lines on the environment variables and the {@code sys.path} that the rank changed
 *     between its imports, and on libraries that import frameworks; only a parent interprets them
 */
record ImportNotes(
    List<String> modules, Map<String, String> own, List<String> libraries, List<String> changes) {
  /** A last line without an end, which is being written, is left out. */
  static ImportNotes of(String text) {
    var notes =
        new ImportNotes(
            new ArrayList<>(), new LinkedHashMap<>(), new ArrayList<>(), new ArrayList<>());
    text.substring(0, text.lastIndexOf('\n') + 1)
        .lines()
        .forEach(line -> {
          int space = line.indexOf(' ');
          var rest = line.substring(space + 1);
          switch (space < 0 ? "" : line.substring(0, space)) {
            case "import" -> notes.modules.add(rest);
            case "own" ->
                notes.own.put(
                    rest.substring(rest.indexOf(' ') + 1),
                    rest.substring(0, rest.indexOf(' ') + 1).strip());
            case "libraries" -> notes.libraries.add(rest);
            case "variable", "path", "nested" -> notes.changes.add(line);
            default -> {} // a disk was full in the midst of a line
          }
        });
    return notes;
  }
}
