//! The command line of `hafen alert`.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum AlertCommand {
    /// Send a test message to a new target, and add the target if that works
    Add {
        #[command(subcommand)]
        target: AlertTarget,
        /// Name of the target (default: its type, with a number if that is taken)
        #[arg(long, global = true)]
        name: Option<String>,
        /// Add the target without a test message
        #[arg(long, global = true)]
        no_test: bool,
    },
    /// List the targets, with waiting messages and delivery errors
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Send a test message from this host
    #[command(after_help = "Exit status 1: a message was not delivered.")]
    Test {
        /// Name of the target (default: all enabled targets)
        name: Option<String>,
        /// From each host of the cluster, since any may have to send
        #[arg(long)]
        all_hosts: bool,
    },
    /// Remove a target, and drop the messages that wait for it
    Remove {
        /// Name of the target
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum AlertTarget {
    /// Send mail through the local sendmail or an SMTP server
    #[command(after_help = "Examples:\n  hafen alert add mail ops@example.org\n  \
        hafen alert add mail ops@example.org --smtp mail.example.org --user hafen --from hafen@example.org")]
    Mail(AlertMail),
    /// POST each message as JSON to a URL. Works with Slack and Mattermost
    #[command(after_help = "Examples:\n  hafen alert add webhook - --name chat < /root/webhook-url\n  \
        hafen alert add webhook https://alerts.example.org/hafen --header Authorization")]
    Webhook {
        /// The URL. Use - to enter it at a prompt or on standard input if it contains a secret
        url: String,
        /// Additional header. Without a value, the value is read from a prompt or standard input. Repeatable
        #[arg(long = "header", value_name = "NAME[: VALUE]")]
        headers: Vec<String>,
        /// Trust the certificates in this file, which must exist on every host
        #[arg(long, value_name = "PATH")]
        ca_file: Option<String>,
    },
    /// Run a program as the user hacluster, with the message as JSON on standard input and in HAFEN_ALERT_* variables
    Command {
        /// Absolute path of the program, which must exist on every host
        path: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AlertMail {
    /// Recipients
    #[arg(value_name = "ADDRESS", required = true)]
    pub(crate) to: Vec<String>,
    /// Sender (default: hafen@HOST)
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) from: Option<String>,
    /// Use this program instead of /usr/sbin/sendmail
    #[arg(long, value_name = "PATH", conflicts_with = "smtp")]
    pub(crate) sendmail: Option<String>,
    /// Use this SMTP server (default port: 587 with starttls, 465 with tls, 25 with none)
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(crate) smtp: Option<String>,
    /// Encryption (default: tls on port 465, else starttls)
    #[arg(long, value_name = "MODE", requires = "smtp", value_parser = ["starttls", "tls", "none"])]
    pub(crate) tls: Option<String>,
    /// Log in as this user. The password is read from a prompt or standard input
    #[arg(long, requires = "smtp")]
    pub(crate) user: Option<String>,
    /// Trust the certificates in this file, which must exist on every host
    #[arg(long, value_name = "PATH", requires = "smtp")]
    pub(crate) ca_file: Option<String>,
}
