//! The main flow of `crm_simulate`, from the command line to the exit status.

use hafen_cib::Cib;
use hafen_scheduler::cluster::{Cluster, SchedulerRun};
use hafen_scheduler::simulation::{self, SimulationSettings};
use hafen_scheduler::{Options, Plan, date, report};

use super::arguments::{Arguments, Format, Source};
use super::dot::to_dot;
use super::injections::{self, KnownAgents};
use super::out::Out;
use super::playing::play;
use super::reading::{accept, read};
use super::{ReadError, Shell, exit, help};
use crate::graph_xml;
use crate::scores::{score_text, score_xml};
use crate::status::{StatusFormatter, StatusOptions};
use crate::transition::transition_summary;

/// Runs the program and returns its exit status.
pub fn main<I: IntoIterator<Item = String>>(words: I, shell: &mut dyn Shell) -> u8 {
    let arguments = match Arguments::parse(words) {
        Ok(arguments) => arguments,
        Err(error) => {
            shell.complain(&format!("crm_simulate: {error}"));
            return exit::USAGE;
        }
    };
    for remark in &arguments.remarks {
        shell.complain(remark);
    }
    if let Some(info_request) = arguments.info_request {
        shell.print(&help::answer(info_request));
        return exit::OK;
    }
    let Some(format) = arguments.format() else {
        let name = arguments.output_as.as_deref().unwrap_or_default();
        shell.complain(&format!("Error creating output format {name}: Unknown output format"));
        return exit::NO_SUCH_OBJECT;
    };
    let target = arguments.output_to.as_deref().filter(|target| *target != "-");
    if let Some(target) = target
        && let Err(error) = shell.write(target, "")
    {
        let name = arguments.output_as.as_deref().unwrap_or("(null)");
        shell.complain(&format!("Error creating output format {name}: {error}"));
        return exit::NO_SUCH_OBJECT;
    }
    let mut out = Out::new(format, arguments.quiet, &arguments.request);
    let status = match &arguments.profile {
        Some(folder) => profile(&arguments, folder, shell, &mut out),
        None => simulate(&arguments, shell, &mut out),
    };
    let text = out.finish(status);
    match target {
        Some(target) => {
            if let Err(error) = shell.write(target, &text) {
                shell.complain(&format!("crm_simulate: Could not write '{target}': {error}"));
                return exit::IO_ERROR;
            }
        }
        None => shell.print(&text),
    }
    status
}

/// Measures the planning time for each CIB in a directory.
fn profile(arguments: &Arguments, folder: &str, shell: &mut dyn Shell, out: &mut Out) -> u8 {
    let files = shell.folder(folder);
    out.line(format_args!("Timings:"));
    out.start("timings", &[]);
    for file in files {
        let Ok(cib) = read(&Source::File(file.clone()), shell, &mut Vec::new()) else { continue };
        let now = now(arguments, &cib, shell.now());
        let start = shell.processor_seconds();
        for _ in 0..arguments.repeat.max(1) {
            let options = options(arguments, false);
            let _ = report(&cib, now, options);
        }
        let spent = format!("{:.2}", (shell.processor_seconds() - start).max(0.0));
        out.item(format_args!("Testing {file} ... {spent} secs"));
        out.element("timing", &[("file", &file), ("duration", &spent)]);
    }
    out.end();
    exit::OK
}

/// Returns the scheduler options. A live cluster is planned as it plans itself, so remote nodes are managed only if they have
/// joined.
fn options(arguments: &Arguments, is_running: bool) -> Options {
    Options {
        sanitized: true,
        remote_nodes: !is_running,
        scores: arguments.show_scores,
        utilization: arguments.show_utilization,
        ..Options::default()
    }
}

/// Returns the time to plan for: from `-t`, else the CIB's `execution-date`, else the clock.
fn now(arguments: &Arguments, cib: &Cib, clock: u64) -> u64 {
    let given = arguments.date.as_deref().map(|date| date::parse(date, seconds(clock)));
    let seconds = match given {
        Some(date) => date.and_then(|date| u64::try_from(date).ok()),
        None => cib.root().attribute("execution-date").and_then(|text| text.trim().parse().ok()),
    };
    seconds.unwrap_or(clock)
}

fn simulate(arguments: &Arguments, shell: &mut dyn Shell, out: &mut Out) -> u8 {
    let mut complaints = Vec::new();
    let read = read(&arguments.source, shell, &mut complaints);
    for complaint in complaints {
        shell.complain(&complaint);
    }
    let mut cib = match read {
        Ok(cib) => cib,
        Err(status) => return status,
    };
    let in_place = match &arguments.source {
        Source::File(file) => Some(file.clone()),
        Source::Live => shell.live_file(),
        Source::StandardInput => None,
    };
    let options = options(arguments, arguments.source == Source::Live && in_place.is_none());
    let target = in_place.filter(|_| arguments.in_place).or_else(|| arguments.save_output.clone());
    let target = target.as_deref();
    if let Some(target) = target
        && let Err(error) = shell.write(target, &cib.to_xml())
    {
        shell.complain(&format!("crm_simulate: Could not create '{target}': {error}"));
        return exit::NO_SUCH_OBJECT;
    }
    let status = Flow { arguments, options, shell, out }.run(&mut cib);
    if let Some(target) = target
        && let Err(error) = shell.write(target, &cib.to_xml())
    {
        shell.complain(&format!("crm_simulate: Could not create '{target}': {error}"));
        return exit::NO_SUCH_OBJECT;
    }
    status
}

struct Flow<'a> {
    arguments: &'a Arguments,
    options: Options,
    shell: &'a mut dyn Shell,
    out: &'a mut Out,
}

impl Flow<'_> {
    fn run(&mut self, cib: &mut Cib) -> u8 {
        match self.try_run(cib) {
            Ok(status) | Err(status) => status,
        }
    }

    /// Returns the exit status, as `Err` if the program ends early.
    fn try_run(&mut self, cib: &mut Cib) -> Result<u8, u8> {
        let clock = self.shell.now();
        let now = now(self.arguments, cib, clock);
        self.print_date(cib, now);
        let injecting = !self.arguments.injections.is_empty();
        let planned = {
            let run = SchedulerRun::of(cib, now, self.options);
            self.print_status(run.cluster(), false);
            if injecting {
                Err(KnownAgents::of(&self.arguments.injections, run.cluster()))
            } else {
                self.save_input(cib)?;
                Ok(self.plan(run, now)?)
            }
        };
        let planned = match planned {
            Ok(planned) => planned,
            Err(agents) => {
                self.inject(&agents, cib, clock)?;
                self.print_date(cib, now);
                let run = SchedulerRun::of(cib, now, self.options);
                self.save_input(cib)?;
                self.plan(run, now)?
            }
        };
        let Some((plan, names)) = planned.filter(|_| self.arguments.simulate) else { return Ok(exit::OK) };
        self.out.spacer();
        let settings = SimulationSettings { failing: &self.arguments.failing, names: &names, now: clock };
        let shell = &mut *self.shell;
        let played = play(&plan, &settings, cib, self.out, &mut |line| shell.complain(line));
        drop(plan);
        if !self.is_silent() {
            self.print_date(cib, now);
            self.out.spacer();
            self.print_status(SchedulerRun::of(cib, now, self.options).cluster(), true);
        }
        Ok(if played { exit::OK } else { exit::ERROR })
    }

    /// Whether everything except explicitly requested output is suppressed.
    fn is_silent(&self) -> bool {
        self.out.quiet || self.out.format == Format::None
    }

    fn print_date(&mut self, cib: &Cib, now: u64) {
        if self.is_silent() {
            return;
        }
        if let Some(date) = &self.arguments.date {
            self.out.line(format_args!("Setting effective cluster time: {date}"));
        } else if cib.root().attribute("execution-date").is_some() {
            let date = date::Fields::of(seconds(now));
            self.out.line(format_args!(
                "Using the original execution date of: {:04}-{:02}-{:02} {:02}:{:02}:{:02}Z",
                date.year, date.month, date.monthday, date.hour, date.minute, date.second
            ));
        }
    }

    fn print_status(&mut self, cluster: &Cluster<'_>, revised: bool) {
        let Some(format) = self.status_format() else { return };
        let formatter = StatusFormatter { cluster };
        if !revised {
            self.out.raw(format_args!("{}", formatter.status_preface()));
        }
        let status = formatter.status(StatusOptions {
            format,
            revised,
            attributes: self.arguments.show_attributes,
            fail_counts: self.arguments.show_failcounts,
        });
        self.print_section(&status);
    }

    /// Returns the format of the status and the transition summary, or `None` if they are not printed.
    fn status_format(&self) -> Option<crate::Format> {
        match self.out.format {
            _ if self.is_silent() => None,
            Format::Text => Some(crate::Format::Text),
            Format::Xml => Some(crate::Format::Xml),
            Format::None => None,
        }
    }

    fn print_section(&mut self, section: &str) {
        self.out.raw(format_args!("{section}"));
        self.out.elements(section);
    }

    fn save_input(&mut self, cib: &Cib) -> Result<(), u8> {
        let Some(file) = &self.arguments.save_input else { return Ok(()) };
        self.shell.write(file, &cib.to_xml()).map_err(|error| {
            self.shell.complain(&format!("crm_simulate: Could not create '{file}': {error}"));
            exit::NO_SUCH_OBJECT
        })
    }

    fn inject(&mut self, agents: &KnownAgents, cib: &mut Cib, clock: u64) -> Result<(), u8> {
        self.out.spacer();
        let (shell, injections) = (&mut *self.shell, &self.arguments.injections);
        let mut complain = |line: &str| shell.complain(line);
        let done = injections::inject(injections, agents, cib, clock, self.out, &mut complain);
        done.map_err(|refused| {
            self.shell.complain(&format!("crm_simulate: {}", refused.message));
            self.out.remember_error(&refused.message);
            refused.status
        })
    }

    /// Runs the scheduler if that was requested, prints the results and writes the graphs.
    fn plan(
        &mut self,
        mut run: SchedulerRun<'_>,
        now: u64,
    ) -> Result<Option<(Plan, std::collections::BTreeSet<String>)>, u8> {
        if !self.arguments.process {
            return Ok(None);
        }
        let plan = run.plan();
        let cluster = run.cluster();
        for line in cluster.left_alone_lines() {
            // Use the format of Pacemaker's log lines, which scripts already skip.
            self.shell.complain(&format!("(crm_simulate) \twarning: {line}"));
        }
        self.print_scores(cluster);
        if self.arguments.verbose > 0 {
            for warning in &plan.warnings {
                self.shell.complain(&format!("warning: {warning}"));
            }
        }
        let arguments = self.arguments;
        if let Some(file) = &arguments.save_graph {
            let recheck_by = plan.recheck_after.map(|after| now + after);
            self.write_or_fail(file, &graph_xml(&plan, 1, recheck_by))?;
        }
        if let Some(file) = &arguments.save_dot {
            let dot = to_dot(cluster, arguments.all_actions);
            self.write_or_fail(file, &dot)?;
        }
        if let Some(format) = self.status_format() {
            self.out.spacer();
            self.print_section(&transition_summary(cluster, format));
        }
        let names = if arguments.simulate { simulation::known_names(cluster) } else { Default::default() };
        Ok(Some((plan, names)))
    }

    fn print_scores(&mut self, cluster: &Cluster<'_>) {
        let (scores, utilization) = (self.arguments.show_scores, self.arguments.show_utilization);
        let (title, element) = match (scores, utilization) {
            (false, false) => return,
            (true, false) => ("Assignment Scores", "allocations"),
            (false, true) => ("Utilization Information", "utilizations"),
            (true, true) => ("Assignment Scores and Utilization Information", "allocations_utilizations"),
        };
        if !self.out.quiet {
            self.out.spacer();
            self.out.line(format_args!("{title}:"));
        }
        self.out.start(element, &[]);
        for row in &cluster.assignment.score_rows {
            let text = score_text(row);
            if self.out.quiet {
                self.out.raw(format_args!("{text}\n"));
            } else {
                self.out.item(format_args!("{text}"));
            }
            self.out.elements(&score_xml(row));
        }
        self.out.end();
    }

    fn write_or_fail(&mut self, file: &str, content: &str) -> Result<(), u8> {
        self.shell.write(file, content).map_err(|error| {
            self.shell.complain(&format!("crm_simulate: Could not create '{file}': {error}"));
            exit::IO_ERROR
        })
    }
}

fn seconds(now: u64) -> i64 {
    i64::try_from(now).unwrap_or(i64::MAX)
}

/// The output and the files of an in-memory run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunOutput {
    pub status: u8,
    /// Standard output.
    pub text: String,
    /// Standard error.
    pub complaints: Vec<String>,
    /// The graph, as for `-G`.
    pub graph: String,
    /// The graph, as for `-D`.
    pub dot: String,
    /// The scheduler's input CIB, as for `-I`.
    pub input: String,
    /// The resulting CIB, as for `-O`.
    pub output: String,
}

/// The names of the files of a run in memory.
const MEMORY_FILES: [&str; 4] = ["graph", "dot", "input", "output"];

struct Memory<'a> {
    outcome: &'a mut RunOutput,
    now: u64,
}

impl Shell for Memory<'_> {
    fn read(&mut self, _: &Source) -> Result<Vec<u8>, ReadError> {
        Err(ReadError::Unreadable("there are no files in memory".to_owned()))
    }

    fn write(&mut self, file: &str, content: &str) -> Result<(), String> {
        let target = match MEMORY_FILES.iter().position(|name| *name == file) {
            Some(0) => &mut self.outcome.graph,
            Some(1) => &mut self.outcome.dot,
            Some(2) => &mut self.outcome.input,
            Some(3) => &mut self.outcome.output,
            _ => return Err("there are no files in memory".to_owned()),
        };
        content.clone_into(target);
        Ok(())
    }

    fn folder(&mut self, _: &str) -> Vec<String> {
        Vec::new()
    }

    fn print(&mut self, text: &str) {
        self.outcome.text.push_str(text);
    }

    fn complain(&mut self, line: &str) {
        self.outcome.complaints.push(line.to_owned());
    }

    fn now(&mut self) -> u64 {
        self.now
    }

    fn processor_seconds(&mut self) -> f64 {
        0.0
    }
}

/// Runs on a CIB in memory, and returns the files in the outcome instead of writing them. `now` is in seconds since 1970.
#[must_use]
pub fn run(arguments: &Arguments, cib: &Cib, now: u64) -> RunOutput {
    let [graph, dot, input, output] = MEMORY_FILES.map(|name| Some(name.to_owned()));
    let arguments = Arguments {
        save_graph: graph,
        save_dot: dot,
        save_input: input,
        save_output: output,
        process: true,
        ..arguments.clone()
    };
    let mut cib = cib.clone();
    let mut complaints = Vec::new();
    if let Err(status) = accept(&mut cib, &mut complaints) {
        return RunOutput { status, complaints, ..RunOutput::default() };
    }
    let mut out = Out::new(arguments.format().unwrap_or_default(), arguments.quiet, &arguments.request);
    let mut outcome = RunOutput { complaints, ..RunOutput::default() };
    let mut shell = Memory { outcome: &mut outcome, now };
    let status =
        Flow { arguments: &arguments, options: options(&arguments, false), shell: &mut shell, out: &mut out }
            .run(&mut cib);
    outcome.status = status;
    outcome.text = out.finish(status);
    outcome.output = cib.to_xml();
    outcome
}
