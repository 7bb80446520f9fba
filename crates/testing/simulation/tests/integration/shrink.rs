//! Shell: a failing seed shrinks to a smaller run that violates the same invariant and can be replayed.

use hafen_simulation::cut::Cut;
use hafen_simulation::invariants::Invariant;
use hafen_simulation::mutant::Mutant;
use hafen_simulation::options::Options;
use hafen_simulation::runner::{describe_story, play, run_seed};
use hafen_simulation::shrink::shrink;

/// Shrinks the first seed in which `mutant` violates `invariant`, and checks the result.
fn shrinks(mutant: Mutant, invariant: Invariant) {
    let fails = |seed: &u64| {
        let violation = run_seed(*seed, Some(mutant), false).violation;
        violation.is_some_and(|violation| violation.invariant == invariant)
    };
    let seed = (1..=500).find(fails).expect("a seed that fails");
    let shrunk = shrink(seed, Some(mutant)).expect("the seed fails");
    let violation = shrunk.report.violation.as_ref().expect("what is left fails, too");
    assert_eq!(violation.invariant, invariant);

    let (drawn, left) = (Options::draw(seed), shrunk.cut.apply(Options::draw(seed)));
    assert!(
        left.faults.len() * 3 <= drawn.faults.len(),
        "{} of {} faults",
        left.faults.len(),
        drawn.faults.len()
    );
    assert!(left.hosts <= drawn.hosts);

    // The printed command replays exactly the same run.
    let story = describe_story(&shrunk.report, Some(mutant), &shrunk.cut);
    let (_, printed) = story.split_once(" --cut ").expect("a command");
    let cut: Cut = printed.trim().parse().expect("what the command line takes");
    let again = play(cut.apply(Options::draw(seed)), Some(mutant), false, None);
    assert_eq!(again.hash, shrunk.report.hash, "{story}");
    assert!(story.contains(&format!("--first {seed} --mutant {mutant}")) && story.contains(&violation.text));
    assert!(story.lines().count() < 50, "a short story:\n{story}");
}

#[test]
fn a_host_that_was_not_off_is_described_in_a_few_sentences() {
    shrinks(Mutant::WrongOutlet, Invariant::OffIsOff);
}

#[test]
fn a_cluster_that_does_not_settle_is_described_in_a_few_sentences() {
    shrinks(Mutant::SpellParametersOtherwise, Invariant::Settles);
}
