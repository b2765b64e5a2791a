package dev.muster.benchmarks.command;

import dev.muster.cli.BenchModule;
import java.util.List;

/** The benchmarks of this module, in the order of {@code muster bench --help}. */
public final class Measurements implements BenchModule {
  @Override
  public List<Class<?>> commands() {
    return List.of(
        FuzzCommand.class,
        RecoveryCommand.class,
        ChaosCommand.class,
        SeedsCommand.class,
        SimulatorCommand.class,
        CheckpointBenchCommand.class,
        SizeCommand.class,
        TrainersCommand.class,
        SparesCommand.class,
        TransportCommand.class,
        CollectivesCommand.class,
        HostsCommand.class,
        ElasticCommand.class,
        CheckpointKillsCommand.class,
        RangesCommand.class,
        PartsCommand.class,
        CompressionCommand.class,
        PlanBenchCommand.class,
        MemoryCommand.class,
        AutoCommand.class,
        OptimizersCommand.class,
        AbortCommand.class,
        NcclCommand.class,
        GpuCommand.class,
        StartCommand.class,
        OverheadCommand.class,
        PeersCommand.class,
        BackgroundCommand.class,
        TorchrunCommand.class,
        ScriptKillsCommand.class,
        FrameworksCommand.class,
        GpuKillsCommand.class,
        CorruptionCommand.class,
        EndsCommand.class,
        MishapsCommand.class,
        FailoverCommand.class,
        FleetCommand.class,
        ClustersCommand.class,
        NoticesCommand.class,
        TorchrunHostsCommand.class,
        ConsoleCommand.class,
        GangHostsCommand.class,
        GangsCommand.class);
  }
}
