package dev.muster.cli.build;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.fields;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.methods;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.AccessTarget;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.lang.ArchRule;
import dev.muster.master.job.Job;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.core.Buggified;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What the modules may know of each other, and what a core may not touch. */
@Tag("slow")
@Tag("gate")
class ArchitectureTest {
  private static final JavaClasses MUSTER =
      new ClassFileImporter()
          .withImportOption(new ImportOption.DoNotIncludeTests())
          .importPackages("dev.muster");

  @Test
  void givenProtocol_thenItDependsOnNothingOfOursAndNoPekko() {
    noClasses()
        .that()
        .resideInAPackage("dev.muster.protocol..")
        .should()
        .dependOnClassesThat(
            resideInAnyPackage("dev.muster..", "org.apache.pekko..")
                .and(DescribedPredicate.not(resideInAnyPackage("dev.muster.protocol.."))))
        .check(MUSTER);
  }

  @Test
  void givenCollectives_thenTheyKnowNoActorsAndOnlyAuthOfProtocol() {
    noClasses()
        .that()
        .resideInAPackage("dev.muster.collectives..")
        .should()
        .dependOnClassesThat(
            resideInAnyPackage(
                    "org.apache.pekko..",
                    "dev.muster.protocol..",
                    "dev.muster.state..",
                    "dev.muster.worker..",
                    "dev.muster.master..",
                    "dev.muster.cli..")
                .and(DescribedPredicate.not(resideInAnyPackage("dev.muster.protocol.auth"))))
        .check(MUSTER);
  }

  /** A constructor for each added component lets a caller drop that component unnoticed. */
  @Test
  void givenRecords_thenOnlyThoseOfTheTrainerApiHaveSeveralShortConstructors() {
    assertThat(MUSTER.stream().filter(type -> type.isRecord() && type.getConstructors().size() > 2))
        .extracting(type -> type.getName())
        .containsExactlyInAnyOrder("dev.muster.worker.NamedTensor", "dev.muster.worker.Step");
  }

  @Test
  void givenWorker_thenItDoesNotKnowTheMaster() {
    noClasses()
        .that()
        .resideInAPackage("dev.muster.worker..")
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage("dev.muster.master..", "dev.muster.trainer..", "dev.muster.cli..")
        .check(MUSTER);
  }

  /** A master starts an agent only where both run inside a user's program. */
  @Test
  void givenModuleMaster_thenOnlyEmbeddedKnowsTheAgent() {
    noClasses()
        .that(inModule("master"))
        .and()
        .haveNameNotMatching("dev\\.muster\\.master\\.Embedded(\\$.*)?")
        .should()
        .dependOnClassesThat(inModule("agent"))
        .check(MUSTER);
    assertThat(MUSTER.that(inModule("agent"))).as("classes of the agent").isNotEmpty();
  }

  @Test
  void givenModuleWorker_thenItKnowsNoGangsAndNoPekko() {
    noClasses()
        .that(inModule("worker"))
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage("dev.muster.worker.gang..", "org.apache.pekko..")
        .check(MUSTER);
  }

  /** By where a class was loaded from, because several modules share a package prefix. */
  private static DescribedPredicate<JavaClass> inModule(String module) {
    var location = ".*/(%1$s/target/classes|muster-%1$s-\\d[^/]*\\.jar!)/.*".formatted(module);
    return describe(
        "are in module " + module,
        type ->
            type.getSource()
                .filter(from -> from.getUri().toString().matches(location))
                .isPresent());
  }

  /** The command shows the simulator to its user, measurements time it; nothing else needs it. */
  @Test
  void givenTheSimulator_thenNothingButTheCommandDependsOnIt() {
    noClasses()
        .that()
        .resideOutsideOfPackages(
            "dev.muster.simulator..", "dev.muster.cli..", "dev.muster.benchmarks..")
        .should()
        .dependOnClassesThat()
        .resideInAPackage("dev.muster.simulator..")
        .allowEmptyShould(true)
        .check(MUSTER);
  }

  /**
   * Packages of these modules have a direction; a cycle means that a class sits in the wrong one.
   */
  @ParameterizedTest
  @ValueSource(strings = {"protocol", "simulator", "state"})
  void givenTheirPackages_thenNoneDependsOnItselfThroughOthers(String module) {
    slices().matching("dev.muster." + module + ".(*)..").should().beFreeOfCycles().check(MUSTER);
  }

  /** From the ground up: each knows only those before it, and {@link Job} is on top of all. */
  @Test
  void givenTheFloorsOfAJob_thenNoneDependsOnOneAboveIt() {
    var job = "dev.muster.master.job";
    var floors =
        Stream.of("fleet", "state", "saving", "data", "journal", "end", "resume", "group")
            .map(floor -> job + "." + floor)
            .toList();
    assertThat(MUSTER.that(describe("of a job", t -> t.getPackageName().startsWith(job + "."))))
        .extracting(JavaClass::getPackageName)
        .containsOnlyElementsOf(floors);
    for (int floor = 0; floor < floors.size(); floor++) {
      var above = new ArrayList<>(floors.subList(floor + 1, floors.size()));
      above.add(job);
      noClasses()
          .that()
          .resideInAPackage(floors.get(floor))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(above.toArray(String[]::new))
          .check(MUSTER);
    }
  }

  /**
   * A part's constructor says what it changes: who only reads where the job stands is given a
   * {@link JobView}, nobody writes into another's fields, and a job comes into another phase where
   * groups and jobs end and begin.
   */
  @Test
  void givenThePartsOfAJob_thenTheyChangeOnlyWhatTheyAreGiven() {
    var job = "dev.muster.master.job";
    noClasses()
        .that()
        .resideInAnyPackage(
            job + ".fleet", job + ".state", job + ".saving", job + ".data", job + ".journal")
        .and()
        .areNotAssignableTo(JobState.class)
        .should()
        .dependOnClassesThat()
        .areAssignableTo(JobState.class)
        .check(MUSTER);
    noClasses()
        .that()
        .resideOutsideOfPackages(job + ".group", job + ".end")
        .should()
        .callMethod(JobState.class, "enter", Phase.class)
        .check(MUSTER);
    fields()
        .that()
        .areDeclaredInClassesThat()
        .resideInAPackage(job + "..")
        .and()
        .areNotPrivate()
        .and()
        .areNotPackagePrivate()
        .should()
        .beFinal()
        .check(MUSTER);
  }

  @Test
  void givenThePureCores_thenThereAreSome() {
    assertThat(MUSTER.that(PURE)).as("classes the rules below look at").hasSizeGreaterThan(10);
  }

  @Test
  void givenThePureCores_thenTheyDependOnNoWorld() {
    noClasses().that(PURE).should().dependOnClassesThat(WORLD).check(MUSTER);
  }

  @Test
  void givenThePureCores_thenTheyReadNoClockAndNoRandomness() {
    noClasses().that(PURE).should().accessTargetWhere(FORBIDDEN_CALL).check(MUSTER);
  }

  @Test
  void givenThePureCores_thenTheyHaveNoMutableStatics() {
    ArchRule finalStatics =
        fields().that().areStatic().and().areDeclaredInClassesThat(PURE).should().beFinal();
    finalStatics.check(MUSTER);
  }

  /** Rare ways are for simulations: nobody can switch them on in production. */
  @Test
  void givenProduction_thenNothingAnswersThatARareWayIsTaken() {
    methods()
        .that()
        .haveName("buggified")
        .and()
        .areDeclaredInClassesThat()
        .areAssignableTo(Effects.class)
        .and()
        .areDeclaredInClassesThat()
        .resideOutsideOfPackage("dev.muster.simulator..")
        .should()
        .beDeclaredInClassesThat(
            describe(
                "say no, pass it on, or replay",
                type ->
                    Set.of("Effects", "ForwardingEffects", "RecordedDecisions", "Replay")
                        .contains(type.getSimpleName())))
        .check(MUSTER);
    noClasses()
        .that()
        .resideOutsideOfPackage("dev.muster.simulator..")
        .should()
        .callMethod(Job.class, "replay", List.class, Buggified.class)
        .orShould()
        .implement(Buggified.class)
        .check(
            MUSTER.that(describe("not the job itself", type -> !type.isEquivalentTo(Job.class))));
  }

  /** The rules must be able to fail: this class breaks them. */
  @Test
  void givenAClassThatReadsTheClock_whenChecked_thenItIsFound() {
    var broken = new ClassFileImporter().importClasses(ReadsTheClock.class);
    var result = noClasses().should().accessTargetWhere(FORBIDDEN_CALL).evaluate(broken);
    assertThat(result.hasViolation()).isTrue();
    assertThat(noClasses().should().dependOnClassesThat(WORLD).evaluate(broken).hasViolation())
        .isTrue();
    assertThat(classes().should().haveSimpleName("ReadsTheClock").evaluate(broken).hasViolation())
        .isFalse();
  }

  static final class ReadsTheClock {
    final Thread thread = Thread.currentThread();

    long now() {
      return System.nanoTime();
    }
  }

  /**
   * Packages in which every class is pure, and every core wherever it is, with the classes nested
   * in it.
   */
  private static final DescribedPredicate<JavaClass> PURE =
      describe(
          "pure cores",
          type ->
              Stream.of(
                          "job",
                          "rendezvous",
                          "rank",
                          "reach",
                          "budget",
                          "health",
                          "supply",
                          "checkpoint",
                          "data")
                      .anyMatch(name ->
                          (type.getPackageName() + ".")
                              .startsWith("dev.muster.master." + name + "."))
                  || type.getPackageName().equals("dev.muster.worker.agent")
                  || type.getPackageName().equals("dev.muster.worker.gang")
                  || type.getName().matches(".*\\.cli\\.rendezvous\\.(RendezvousRules|Liveness)")
                  || isCore(type)
                  || type.getEnclosingClass().map(ArchitectureTest::isCore).orElse(false));

  private static boolean isCore(JavaClass type) {
    return !type.isInterface()
        && type.isAssignableTo(Core.class)
        && type.getPackageName().startsWith("dev.muster");
  }

  private static final DescribedPredicate<JavaClass> WORLD =
      describe(
          "threads, locks, clocks, files, sockets, actors",
          type ->
              type.isEquivalentTo(Thread.class)
                  || resideInAnyPackage(
                              "java.util.concurrent",
                              "java.util.concurrent.locks..",
                              "java.nio.file..",
                              "java.nio.channels..",
                              "java.net..",
                              "org.apache.pekko..",
                              "org.slf4j..")
                          .test(type)
                      && !type.getName().equals("java.util.concurrent.TimeUnit")
                  || Set.of(
                          "java.util.Random",
                          "java.util.SplittableRandom",
                          "java.security.SecureRandom",
                          "java.time.Clock",
                          "java.io.File",
                          "java.util.Timer",
                          "java.lang.Process",
                          "java.lang.ProcessBuilder")
                      .contains(type.getName()));

  private static final Set<String> FORBIDDEN_METHODS =
      Set.of(
          "java.lang.System.nanoTime",
          "java.lang.System.currentTimeMillis",
          "java.lang.System.getenv",
          "java.lang.System.getProperty",
          "java.lang.System.identityHashCode",
          "java.lang.Math.random",
          "java.time.Instant.now",
          "java.time.LocalDateTime.now",
          "java.time.ZonedDateTime.now",
          "java.util.UUID.randomUUID",
          "java.util.Collection.parallelStream",
          "java.util.Collections.shuffle",
          "java.util.stream.BaseStream.parallel",
          "java.util.stream.Stream.parallel");

  private static final DescribedPredicate<JavaAccess<?>> FORBIDDEN_CALL =
      describe("a clock, randomness or the surroundings", access -> forbidden(access.getTarget()));

  private static boolean forbidden(AccessTarget target) {
    return FORBIDDEN_METHODS.contains(target.getOwner().getName() + "." + target.getName())
        || target.getName().equals("parallelStream")
        || target.getName().equals("parallel");
  }
}
