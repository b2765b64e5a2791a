"""What a worker hears from its agent, and what makes it stop by itself: the end of the connection,
and a lease that ran out (Gray and Cheriton, "Leases", 1989)."""

import math
import os
import threading
import time

from .._data.samplelog import SampleLog
from .._overhead.budget import budget
from ..preload import muster_ending, muster_stack
from .fencing import fence
from .link import Link
from .page import ControlPage, Phase
from .requests import Requests
from .watch import PhaseWatch

SPARE_LOOK_SECONDS = 2.0  # a spare has no steps to sample


class Agent:
    """Orders arrive on a thread of their own, so that the end of a group reaches a worker whatever
    its main thread does."""

    def __init__(self, link, on_revoke):
        self.link = link
        self.welcome = link.receive()
        if self.welcome is None:
            raise OSError("the agent refused this worker; see agents/NODE.log in the run folder")
        self.checks = dict(self.welcome.get("checks") or {})  # the settings of the checks, in the newest group
        self.page = ControlPage(self.welcome["controlPage"])
        self.requests = Requests(link, self.page)
        self.folder = os.path.dirname(self.welcome["controlPage"])  # all workers of this host have one
        self.samples = SampleLog(self.welcome["sampleLog"])
        self._on_revoke = on_revoke
        self.on_halt = lambda: None
        self.own_end = None  # an `OwnEnd`, which sees each order first
        self._news = self.requests.news
        self._form = None  # newest that was not taken yet
        self._has_rank = threading.Event()  # or has had one
        self._revoked = 0  # newest generation that is over
        self._stopped = None
        self._halt = {"generation": 0}  # the newest order to begin no further step
        self._begun = (0, 0)  # newest generation and step
        self._last = None  # the order to save what is held, as the job ends
        self.save_every = 0  # steps between two snapshots; 0: none
        self._signalled = False  # a signal has asked this process to end
        self.left = 0  # the newest generation of which it has told the agent that it has left
        floor = float(self.checks.get("hang-floor", 0))
        self._phases = PhaseWatch(self.page, threading.get_ident(), threading.get_native_id(), floor, self.is_leaving)
        muster_ending.begin()
        muster_stack.begin_apart()
        for work in (self._read, self._watch):
            threading.Thread(target=work, daemon=True, name="muster-" + work.__name__).start()

    @staticmethod
    def connect(environment, on_revoke):
        link = Link(
            environment["MUSTER_SOCKET"], environment["MUSTER_WORKER"], environment["MUSTER_TOKEN"]
        )
        return Agent(link, on_revoke)

    def is_wanted(self, seconds):
        """Whether an order is there, at the latest after so long."""
        with self._news:
            return self._news.wait_for(self._has_order, seconds)

    def _has_order(self):
        return bool(self._form or self._last or self._stopped is not None)

    def next_group(self, save):
        """Waits for the order to enter a group; None: this worker is to stop.

        save: called with the order to save what this worker holds, should the job end"""
        while True:
            with self._news:
                self._news.wait_for(self._has_order)
                last, self._last = self._last, None
                if self._stopped is not None:
                    return None
                if not last:
                    form, self._form = self._form, None
                    self.checks = {**(self.welcome.get("checks") or {}), **(form.get("checks") or {})}
                    return form
            save(last)

    def begins(self, generation, step, hand_over):
        """Before each step. Once the group is to halt, all ranks come to stand after the same one:
        returns when it is over, or when the step is to be made after all, since another rank has begun it.

        hand_over: called on all ranks with those that leave, after the last step before a drain"""
        stands = False
        if self.own_end and self._begun[0] != generation:
            self.own_end.signals.take()  # the script has set its handlers by now
        while True:
            with self._news:
                order = self._halt
                if order["generation"] != generation or step <= (order.get("lastStep") or 0):
                    self._begun = generation, step
                    return
                if self.over(generation):
                    return
            self.page.phase(Phase.IDLE)
            if _names_last_step(order) and not stands:
                hand_over(order["leavingRanks"])
                stands = True
            if order.get("stays"):
                self.own_end.stands()
                continue
            self.tell_halted(generation, stands)
            with self._news:
                while self._halt is order and not self.over(generation):
                    self._news.wait()

    def stand_after(self, generation, agree):
        """Has `begins` call `OwnEnd.stands` after the last step. No step begins meanwhile. Returns whether the ranks have agreed.

        agree: takes the newest step that this rank has begun, and returns the last step, or 0"""
        with self._news:
            of, step = self._begun
            last = agree(step if of == generation else 0)
            if last:
                self._halt = {"generation": generation, "lastStep": last, "leavingRanks": [], "stays": True}
                self._news.notify_all()
            return bool(last)

    def runs_free(self, generation):
        """The job has ended, and the script makes as many further steps as it likes. None of them is saved."""
        self._halt, self.save_every = {"generation": generation, "lastStep": math.inf}, 0

    def tell_left(self, generation, held, asked=None):
        self.left = generation
        self.link.send("left", generation=generation, appliedStep=held, askedStep=asked)

    def tell_halted(self, generation, stands=False):
        applied = self.page.step()  # first: what is begun meanwhile is not applied
        of, step = self._begun
        begun = step if of == generation else applied
        self.link.send("halted", generation=generation, begunStep=begun, appliedStep=applied, stands=stands)

    def wait_for_end(self, generation, seconds):
        """Whether that group is over, or everything is, at the latest after so long."""
        with self._news:
            return self._news.wait_for(lambda: self.over(generation), seconds)

    def over(self, generation):
        return self._revoked >= generation or self._stopped is not None

    def is_leaving(self) -> bool:
        """Whether its group has ended, and the agent waits for it to leave."""
        return self.left < self.page.generation() <= self._revoked

    def stop(self, reason):
        """As if the agent had ordered it, whose orders may no longer be heard."""
        with self._news:
            self._stopped = self._stopped or reason
            self._news.notify_all()

    def is_stopped(self):
        return self._stopped is not None

    def halts(self, generation):
        """Whether that group ends because the job does."""
        return self._halt["generation"] == generation and not self._halt.get("regroups")

    def outlives(self, number, is_handled=False):
        """Whether this process may go on although it was asked to end: the agent decides."""
        if self._stopped is not None:
            return False
        self._signalled = True
        try:
            self.link.send("signalled", signal=number, handled=is_handled)
        except OSError:
            return False
        return True

    def gives_up(self, generation):
        """The step in flight fails on this rank. Whether that is no matter, since the job ends: a signal to
        all of it also ends the processes of loaders."""
        if not self._signalled and self._halt["generation"] != generation:
            return False
        with self._news:
            self._begun = generation, self.page.step()  # so no rank commits the step in flight
            if self._halt["generation"] != generation:
                self._halt = {"generation": generation}
        self.tell_halted(generation)
        with self._news:  # the others would wait for this rank in a last step, so it then ends the group by leaving
            return self._news.wait_for(lambda: self.over(generation) or _names_last_step(self._halt))

    def _read(self):
        try:
            message = self.link.receive()
            while message is not None:
                if not (self.requests.takes(message) or (self.own_end and self.own_end.takes(message))):
                    self.obey(message)
                message = self.link.receive()
            reason = "the agent closed the connection"
        except (OSError, ValueError) as broken:
            reason = f"the connection to the agent broke: {broken}"
        if self._stopped is None:
            fence(reason)
        self.requests.close()

    def obey(self, message):
        kind = message["type"]
        with self._news:
            if kind == "form":
                self._form = message
                self._has_rank.set()
                self.save_every = message["saveEvery"]
            elif kind == "saveEvery":
                self.save_every = message["steps"]
            elif kind == "halt":
                self._halt = message
            elif kind == "saveLast":
                self._last = message
            elif kind == "revoke":
                self._revoked = max(self._revoked, message["generation"])
            elif kind == "stop":
                self._stopped = message["reason"]
            self._news.notify_all()
        if kind == "halt" and not _names_last_step(message):
            self.tell_halted(message["generation"])
            self.on_halt()
        if kind in ("revoke", "stop"):
            self._on_revoke(self._revoked)

    def _watch(self):
        while True:
            pause = self._phases.look()
            budget.sampler_ns = time.thread_time_ns()
            deadline = self.page.lease_deadline_ns()
            if deadline and time.monotonic_ns() > deadline:
                fence("the lease ran out")
            sleep, pause = (time.sleep, pause) if self._has_rank.is_set() else (self._has_rank.wait, SPARE_LOOK_SECONDS)
            self.page.reports_again(pause)
            sleep(min(pause, max(0, deadline - time.monotonic_ns()) / 1e9) if deadline else pause)


def _names_last_step(halt):
    return halt.get("lastStep") is not None
