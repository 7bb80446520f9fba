//! Builds the JSON payload of a webhook. Some services accept only their own fields, and are recognised by their URL.

use hafen_operations::alert_targets::Webhook;
use serde_json::{Value, json};

use crate::{AlertMessage, AlertSeverity};

/// Discord refuses longer messages.
const DISCORD_CHARS_MAXIMUM: usize = 2000;

/// Returns the message with an extra field `text`. `&`, `<` and `>` are escaped in it, because Slack and Mattermost treat them as
/// markup.
pub(super) fn plain(message: &AlertMessage) -> Value {
    let mut value = json!(message);
    let text = format!("{}\n\n{}", message.subject, message.body);
    value["text"] = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").into();
    value
}

pub(super) fn for_webhook(hook: &Webhook, message: &AlertMessage) -> Value {
    let url = hook.url.to_ascii_lowercase();
    let (address, query) = url.split_once('?').unwrap_or((&url, ""));
    let (authority, path) =
        address.split_once("://").and_then(|(_, rest)| rest.split_once('/')).unwrap_or_default();
    let host = authority.rsplit('@').next().and_then(|host| host.split(':').next()).unwrap_or_default();
    let is_in = |domains: &[&str]| {
        domains.iter().any(|domain| host == *domain || host.ends_with(&format!(".{domain}")))
    };
    let has_token = query.split('&').any(|pair| pair.starts_with("token="))
        || hook.headers.iter().any(|header| header.to_ascii_lowercase().starts_with("x-gotify-key:"));
    let mut value = plain(message);
    if is_in(&["discord.com", "discordapp.com"]) && !path.ends_with("/slack") {
        let content: String =
            format!("{}\n\n{}", message.subject, message.body).chars().take(DISCORD_CHARS_MAXIMUM).collect();
        value = json!({ "content": content, "allowed_mentions": { "parse": [] } });
    } else if has_token && path.rsplit('/').next() == Some("message") {
        let priority = if message.severity == AlertSeverity::Critical { 8 } else { 4 };
        value = json!({ "title": message.subject, "message": message.body, "priority": priority });
    } else if is_in(&["logic.azure.com", "api.powerplatform.com", "webhook.office.com"]) {
        // A TextRun is not parsed as Markdown. The usual fields stay, for workflows other than Teams.
        let block = |text: &str, weight: &str| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": text, "weight": weight }] });
        let lines = message.body.lines().filter(|line| !line.is_empty()).map(|line| block(line, "Default"));
        let body: Vec<Value> = std::iter::once(block(&message.subject, "Bolder")).chain(lines).collect();
        let card = json!({ "type": "AdaptiveCard", "version": "1.2", "body": body });
        value["type"] = "message".into();
        value["attachments"] =
            json!([{ "contentType": "application/vnd.microsoft.card.adaptive", "content": card }]);
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent_to(url: &str) -> Value {
        let message =
            AlertMessage { body: "é".repeat(3000), ..AlertMessage::test("site", "host1", 0, "chat") };
        for_webhook(&Webhook { url: url.to_owned(), headers: Vec::new(), ca_file: None }, &message)
    }

    #[test]
    fn each_receiver_gets_the_fields_that_it_needs() {
        let discord = sent_to("https://discord.com/api/webhooks/1/secret");
        assert_eq!(discord["content"].as_str().map(|text| text.chars().count()), Some(2000));
        let gotify = sent_to("https://push.example.org/gotify/message?token=secret");
        assert!(gotify["message"].is_string() && gotify.get("id").is_none(), "{gotify}");
        let teams = sent_to(
            "https://prod-1.westeurope.logic.azure.com:443/workflows/1/triggers/manual/paths/invoke?sig=x",
        );
        assert_eq!(teams["attachments"][0]["content"]["type"], "AdaptiveCard");
        for url in [
            "https://hooks.example.org/discord.com/x",
            "https://discord.com/api/webhooks/1/secret/slack",
            "http://example.org/message",
        ] {
            assert!(sent_to(url)["text"].is_string() && sent_to(url).get("attachments").is_none(), "{url}");
        }
    }
}
