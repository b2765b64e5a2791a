package dev.muster.worker.gang.threads;

import java.util.List;

/** What the stages of one program get and give. Any thread. */
interface StageData {
  /**
   * Waits for what all devices of a stage give, by rank.
   *
   * @throws ProgramLostException it will not come
   */
  List<Object> await(int stage) throws Exception;

  /** A device gives something. */
  void put(int stage, int rank, Object output) throws Exception;

  /** Nothing more will come: wakes all that wait. */
  void end(String why);
}
