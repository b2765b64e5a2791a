"""How a rank handles a signal that asks it to end."""

import os
import signal
import threading
import unittest

from muster._agent.signals import Signals, pass_on


class SignalsTest(unittest.TestCase):
    def setUp(self) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored in a job of the background
        self.asked: list[int] = []
        self.heard = threading.Event()
        self.signals = Signals(self.outlives)
        self.addCleanup(self.signals.restore)

    def outlives(self, number: int) -> bool:
        self.asked.append(number)
        self.heard.set()
        return True

    def test_it_asks_and_lives_on(self) -> None:
        os.kill(os.getpid(), signal.SIGTERM)
        self.assertTrue(self.heard.wait(60))
        self.assertEqual([signal.SIGTERM], self.asked)

    def test_processes_that_it_starts_end_as_always(self) -> None:
        child = os.fork()
        if child == 0:
            os._exit(0 if signal.getsignal(signal.SIGTERM) == signal.SIG_DFL else 1)
        self.assertEqual(0, os.waitpid(child, 0)[1])

    def handle(self) -> list:
        """As in a script whose handler also calls the former handler."""
        handled, found = [], signal.getsignal(signal.SIGTERM)
        signal.signal(signal.SIGTERM, lambda number, frame: (handled.append(number), found(number, frame)))
        self.addCleanup(signal.signal, signal.SIGTERM, found)
        self.signals.take()
        return handled

    def test_a_handler_of_the_script_waits_for_the_release(self) -> None:
        handled = self.handle()
        signal.raise_signal(signal.SIGTERM)
        self.assertEqual([], handled)
        pass_on(self.signals.release())
        self.assertEqual([signal.SIGTERM], handled)
        self.assertEqual(0, self.signals.release())

    def test_a_signal_for_one_rank_is_passed_on_and_the_next_is_held_back(self) -> None:
        handled = self.handle()
        pass_on(signal.SIGTERM)
        signal.raise_signal(signal.SIGTERM)
        self.assertEqual([signal.SIGTERM], handled)

    def test_ctrl_c_raises_once_it_is_passed_on(self) -> None:
        signal.raise_signal(signal.SIGINT)
        with self.assertRaises(KeyboardInterrupt):
            pass_on(self.signals.release())

    def test_afterwards_all_is_as_before(self) -> None:
        self.signals.restore()
        self.assertEqual(signal.SIG_DFL, signal.getsignal(signal.SIGTERM))
        self.assertEqual(signal.default_int_handler, signal.getsignal(signal.SIGINT))


if __name__ == "__main__":
    unittest.main()
