"""The parts of the lab that judge, and that the guide says what the scenarios do."""

import io
import re
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

from lab import book, player, report, samples, scenario
from lab.common import PROJECT, SOURCES, LabError
from lab.heartbeats import Heartbeats
from lab.images import Build
from lab.job import Outcome

GUIDE = [
    "tutorial/first-cluster",
    "tasks/install",
    "tasks/fencing",
    "tasks/pacemaker",
    "tasks/upgrade",
    "tasks/failures",
    "reference/xen",
    "tasks/migration-setup",
    "tasks/hosts",
    "tasks/site",
    "tasks/storage",
    "tasks/replication",
    "tasks/placement",
    "tasks/backup",
]


def seen(*beats):
    heartbeats = Heartbeats()
    for boot, count in beats:
        heartbeats.see(boot * 8 + count.to_bytes(8))
    return heartbeats


class Guests(unittest.TestCase):
    def test_an_empty_disk_is_no_boot(self):
        self.assertEqual(seen((b"\0", 0)).boots, [])

    def test_one_boot_after_another_is_fine(self):
        heartbeats = seen((b"a", 1), (b"a", 1), (b"a", 2), (b"b", 1))
        self.assertEqual((len(heartbeats.boots), heartbeats.beats, heartbeats.ran_twice), (2, 3, False))

    def test_an_earlier_boot_that_writes_again_ran_twice(self):
        self.assertTrue(seen((b"a", 1), (b"b", 1), (b"a", 2), (b"b", 2)).ran_twice)

    def test_two_copies_of_a_disk_are_one_guest_and_its_longest_pause_is_kept(self):
        heartbeats = Heartbeats()
        for now, copy, beat in [(1, "a", b"x1"), (1, "b", b"x1"), (2, "b", b"y1"), (3, "a", b"x1"), (9, "a", b"y2")]:
            heartbeats.see(beat[:1] * 8 + beat[1:] * 8, copy, now)
        self.assertEqual((len(heartbeats.boots), heartbeats.ran_twice, heartbeats.pause), (2, False, 7))


class Steps(unittest.TestCase):
    def test_each_expectation_can_fail(self):
        (step,) = scenario.parse("# comment\r\nhost1# true\r\n= one two\r\n! three\r\n? 2\r\n")
        step.check(2, "one\n   two")
        for status, output, fault in [
            (0, "one two", "status 0"),
            (2, "one", "missing"),
            (2, "one two three", "unwanted"),
        ]:
            with self.assertRaisesRegex(LabError, fault):
                step.check(status, output)

    def test_a_mistake_is_reported_with_its_line(self):
        for text in ["mark\n= x", "host1# true\n= (", "host1# true\n? x"]:
            with self.assertRaisesRegex(LabError, "line 2"):
                scenario.parse(text)

    def test_stands_build_on_each_other(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(scenario, "STANDS", top))
        for name, text in {"a": "machines 2 site", "b": "resume a", "c": "# Top.\nresume b", "d": "resume d"}.items():
            (top / name).write_text(text)
        self.assertEqual(scenario.stands(top / "c"), [top / "b", top / "a"])
        self.assertEqual([scenario.image_kind(top / name) for name in "abc"], ["site"] * 3)
        with self.assertRaisesRegex(LabError, "must begin"):
            scenario.image_kind(top / "d")


class Report(unittest.TestCase):
    def setUp(self):
        self.top = top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(report, "REPORT", top / "report"))
        self.enterContext(mock.patch.object(scenario, "STANDS", top))
        self.enterContext(mock.patch.object(report.control, "must_be_down"))
        self.enterContext(mock.patch.object(report, "say"))
        self.enterContext(mock.patch("builtins.print"))
        self.job = self.enterContext(mock.patch.object(report.job, "run", side_effect=self.outcome))
        for file in ("good/steps", "bad/steps", "program", "stand", "other"):
            (top / file).parent.mkdir(exist_ok=True)
            (top / file).write_text("# Its purpose.\nresume stand\n")

    def outcome(self, _build, folder, _lab, **_):
        return Outcome("" if folder.name == "good" else "host1# a | b", 7, ["pause: 2.0 s"])

    def played(self, names=("good", "bad"), **options):
        self.job.reset_mock()
        folders = [self.top / name for name in names]
        options = {"keep": False, "resume": True, **options}
        self.assertFalse(report.run_all(Build("12", self.top / "program"), folders, **options))
        self.text = (self.top / "report/report.md").read_text()
        return [call.args[1].name for call in self.job.call_args_list]

    def test_resume_skips_only_what_has_passed_with_the_same_program_and_steps(self):
        both = ["good", "bad"]
        self.assertEqual([self.played(), self.played(), self.played(resume=False)], [both, ["bad"], both])
        (self.top / "other").write_text("second")
        self.assertEqual(self.played(), ["bad"])
        self.assertIn("| good | Its purpose. | passed | 7 s | pause: 2.0 s |", self.text)
        for file in ("program", "stand", "good/steps", "report/good.passed"):
            (self.top / file).write_text("second")
            self.assertEqual([self.played(), self.played()], [both, ["bad"]], file)

    def test_it_names_the_step_that_failed_and_counts_what_was_not_run(self):
        self.assertEqual(self.played(("bad", "good"), keep=True), ["bad"])
        self.assertIn("0 passed, 1 failed, 1 not run", self.text)
        self.assertIn(r"| FAILED: `` host1# a \| b `` |", self.text)

    def test_jobs_run_at_once_in_labs_of_their_own(self):
        both_run = threading.Barrier(2, timeout=60)

        def outcome(*given, **_):
            both_run.wait()
            return self.outcome(*given)

        self.job.side_effect = outcome
        self.assertCountEqual(self.played(jobs=2), ["good", "bad"])
        self.assertEqual(len({call.args[2] for call in self.job.call_args_list}), 2)
        self.assertRegex(self.text, r"\| good .*\n\| bad ")


class Samples(unittest.TestCase):
    def shown(self, command, output, comment=""):
        head = f"    {command}\n\n{comment}```text\n"
        page = samples.filled(f"{head}old\n\nlines\n```\n", [(command, output)])
        self.assertEqual(samples.filled(page, [(command, output)]), page)
        return page.removeprefix(head).removesuffix("```\n").splitlines()

    def test_a_repeated_command_gets_the_output_of_its_own_turn(self):
        page = "    host1# a\n    host1# b\n\nText.\n\n    host1# a\n\n```text\n{}```\n\n```text\ndiagram\n```\n"
        recorded = [("host1# a", "1"), ("host1# a", "2"), ("host1# b", ""), ("host2# a", "3"), ("host1# a", r"\4")]
        self.assertEqual(samples.filled(page.format(""), recorded), page.format("\\4\n"))
        with self.assertRaisesRegex(LabError, "did not pass 'host1# a'"):
            samples.filled(page.format(""), recorded[:-1])

    def test_tokens_are_masked(self):
        self.assertEqual(self.shown("host1# hafen token", f"echo hafen1-{'x' * 40} | a \n"), ["echo hafen1-... | a"])

    def test_apt_is_shortened(self):
        output = "Reading...\nUnpacking hafen\nSetting up hafen (1) ...\nProcessing\n\nN: a note\n"
        self.assertEqual(self.shown("all# apt install a", output), ["[...]", "Setting up hafen (1) ...", "[...]"])

    def test_a_comment_chooses_the_first_line(self):
        self.assertEqual(self.shown("host1# a", "1\n2\n3\n4\n", "<!-- from: ^3 -->\n"), ["[...]", "3", "4"])
        with self.assertRaisesRegex(LabError, "no line"):
            self.shown("host1# a", "1\n", "<!-- from: ^3 -->\n")

    def test_a_run_records_the_attempt_that_passed(self):
        playing = player.Player(Build("13", Path("hafen")), io.StringIO(), stays=False, quiet=True)
        self.enterContext(mock.patch.object(player.control, "execute", side_effect=[(0, "not yet"), (0, "done")]))
        self.enterContext(mock.patch("time.sleep"))
        playing.carry_out(*scenario.parse("until host1# a\n= done"))
        self.assertEqual(playing.recorded, [("host1# a", "done")])

    def test_a_run_that_goes_on_after_failed_commands_reports_all_of_them(self):
        playing = player.Player(Build("13", Path("hafen")), io.StringIO(), stays=False, quiet=True)
        self.enterContext(mock.patch.object(player, "MORE_FAILURES", 1))
        self.enterContext(mock.patch.object(player.control, "execute", side_effect=[(1, ""), (0, ""), (2, "")]))
        self.enterContext(mock.patch.object(scenario, "read", return_value=scenario.parse("host1# a\n" * 4)))
        with self.assertRaisesRegex(LabError, r"(?s)^steps:1: .*status 1.*steps:3: .*status 2"):
            playing.play(Path("steps"))

    def test_each_tutorial_has_the_order_of_its_scenario(self):
        for page in samples.TUTORIALS.glob("*.md"):
            steps = scenario.read(scenario.find(page.stem) / "steps")
            text = re.sub(r"<!-- from: .+\n", "", page.read_text())
            samples.filled(text, [(step.text.removeprefix("until "), "") for step in steps])


class Guide(unittest.TestCase):
    def test_each_row_of_the_book_names_scenarios_that_exist(self):
        self.assertGreater(len(book.rows()), 20)
        for row in book.rows():
            self.assertTrue(row.scenarios and set(row.scenarios) <= set(scenario.names()), row)
        self.assertIn("xen-failover: FAILED", book.table({"xen-failover": "FAILED"}))

    def test_the_book_is_played_first_and_nothing_is_left_out(self):
        names = book.in_order(scenario.names())
        self.assertEqual(sorted(names), scenario.names())
        self.assertTrue(names.index("first-cluster") < names.index("san-book") < names.index("alerts"))

    def test_every_command_is_a_step_of_a_scenario(self):
        files = [*SOURCES.glob("scenarios/*/steps"), *SOURCES.glob("stands/*")]
        # A reader is asked for the host's name instead.
        steps = {
            re.sub(r"^until | --yes-host \w+|(?<=# )hafen (?=crm )", "", step.text)
            for file in files
            for step in scenario.read(file)
        }
        for page in GUIDE:
            lines = (PROJECT / f"docs/{page}.md").read_text().splitlines()
            # Scenarios call `hafen crm` by its other name.
            commands = [
                line.strip().replace("# hafen crm ", "# crm ")
                for line in lines
                if scenario.COMMAND.fullmatch(line.strip())
            ]
            self.assertGreater(len(commands), 1, page)
            self.assertEqual([command for command in commands if command not in steps], [], page)
