//! Man pages and shell completions, generated from the definition of the command line.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use clap::Command;
use clap_complete::Shell;
use clap_mangen::Man;

pub(super) fn completion(shell: Shell, all: &Command) -> anyhow::Result<ExitCode> {
    // clap_complete would also offer the hidden commands.
    let visible = all.get_subcommands().filter(|below| !below.is_hide_set()).cloned();
    let root = Command::new("hafen").version(env!("CARGO_PKG_VERSION"));
    let mut command = root.args(all.get_arguments().cloned()).subcommands(visible);
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command, "hafen", &mut script);
    std::io::stdout().write_all(&script)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) fn man_pages(folder: &Path, command: Command) -> anyhow::Result<ExitCode> {
    let mut command = command.disable_help_subcommand(true);
    command.build();
    let written = std::fs::create_dir_all(folder).and_then(|()| write_pages(&command, folder));
    written.with_context(|| format!("cannot write to {}", folder.display()))?;
    Ok(ExitCode::SUCCESS)
}

fn write_pages(command: &Command, folder: &Path) -> std::io::Result<()> {
    let source = concat!("Hafen ", env!("CARGO_PKG_VERSION"));
    Man::new(command.clone()).section("8").source(source).manual("Hafen Manual").generate_to(folder)?;
    command
        .get_subcommands()
        .filter(|below| !below.is_hide_set())
        .try_for_each(|below| write_pages(below, folder))
}
