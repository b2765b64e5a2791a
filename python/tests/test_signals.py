"""What a rank makes of a signal that asks it to end."""

import os
import signal
import threading
import unittest

from muster._agent.signals import Signals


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

    def test_afterwards_all_is_as_before(self) -> None:
        self.signals.restore()
        self.assertEqual(signal.SIG_DFL, signal.getsignal(signal.SIGTERM))
        self.assertEqual(signal.default_int_handler, signal.getsignal(signal.SIGINT))


if __name__ == "__main__":
    unittest.main()
