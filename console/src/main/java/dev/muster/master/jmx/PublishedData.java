package dev.muster.master.jmx;

/** {@link DataMXBean} over the newest snapshot and the events. */
final class PublishedData implements DataMXBean {
  private static final String REFUSED = "range.refused";

  private final PublishedJob job;
  private final EventRing events;

  PublishedData(PublishedJob job, EventRing events) {
    this.job = job;
    this.events = events;
  }

  @Override
  public String getUnit() {
    return job.getUnit();
  }

  @Override
  public double getUnitsPerSecond() {
    return job.getUnitsPerSecond();
  }

  @Override
  public double getUnitsPerStep() {
    return job.getUnitsPerSecond() * job.getStepP50Seconds();
  }

  @Override
  public long getRefusedRangesTotal() {
    return events.count(REFUSED);
  }

  @Override
  public String getLastProblem() {
    return events.newest(REFUSED);
  }
}
