package dev.muster.worker.gang.line;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.wire.WireCodec;
import dev.muster.protocol.wire.WireCodec.Registration;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import java.util.List;

/**
 * What a line carries beside the messages of the cores. A value is what {@link Values#write} made
 * of it.
 */
public sealed interface HostConnectionMessage {
  /** The first words of a host's process. */
  record Hello(int host) implements HostConnectionMessage {}

  /**
   * A program of which orders will come.
   *
   * @param folder name of its own folder, where its groups meet and large values are
   * @param work value: what computes its stages
   */
  record Begin(ProgramId program, String folder, Program stages, byte[] work)
      implements HostConnectionMessage {}

  /** All that the devices of a stage gave, by rank, for a gang of this host. */
  record Inputs(ProgramId program, int stage, List<byte[]> values)
      implements HostConnectionMessage {}

  /** What a device gave; {@link GangMessage.Done} comes behind it. */
  record Output(ProgramId program, int stage, int rank, byte[] value)
      implements HostConnectionMessage {}

  /** A program is over: nothing of it is needed any more. */
  record Over(ProgramId program) implements HostConnectionMessage {}

  /** No device of this host uses the program's folder any more. */
  record Left(ProgramId program) implements HostConnectionMessage {}

  /** All that may travel. */
  WireCodec CODEC =
      new WireCodec(
          List.of(
              new Registration(PeerId.class, 200),
              new Registration(ProgramId.class, 201),
              new Registration(Program.class, 202),
              new Registration(Program.Stage.class, 203),
              new Registration(GangCommand.class, 204),
              new Registration(GangCommand.Part.class, 205),
              new Registration(GangMessage.Orders.class, 206),
              new Registration(GangMessage.Drop.class, 207),
              new Registration(GangMessage.Done.class, 208),
              new Registration(GangMessage.Broke.class, 209),
              new Registration(Hello.class, 210),
              new Registration(Begin.class, 211),
              new Registration(Inputs.class, 212),
              new Registration(Output.class, 213),
              new Registration(Over.class, 214),
              new Registration(Left.class, 215),
              new Registration(GangMessage.Ended.class, 216),
              new Registration(GangMessage.Failed.class, 217),
              new Registration(AgentMessage.Open.class, 218),
              new Registration(AgentMessage.Opened.class, 219),
              new Registration(AgentMessage.Broken.class, 220),
              new Registration(AgentMessage.Holders.class, 221),
              new Registration(AgentMessage.PeerLost.class, 222),
              new Registration(AgentMessage.Compute.class, 223),
              new Registration(AgentMessage.Cancel.class, 224),
              new Registration(AgentMessage.Locate.class, 225),
              new Registration(AgentMessage.Located.class, 226)));
}
