package notify

import (
	"net/url"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/internal/destination"
)

// consoleURL is the address of the console that a receiver's messages link to, in the form
// https://HOST/console. It is empty if the receiver has no console, and its methods then return
// empty links.
type consoleURL string

// consolePattern matches a console's address, and captures the host with the port. It is stricter
// than url.Parse, which allows characters in a host that a chat would take for the end of the link.
var consolePattern = regexp.MustCompile(`^https://((?:[a-z0-9][a-z0-9._-]{0,252}|\[[0-9a-f:.]+\])(?::\d{1,5})?)(?:/console)?/?$`)

// parseConsole parses a console's address. The result is empty if the key was left out.
func (p *parser) parseConsole(n *yaml.Node) consoleURL {
	if n == nil {
		return ""
	}

	address := strings.ToLower(strings.TrimSpace(p.parseString(n)))
	match := consolePattern.FindStringSubmatch(address)
	if match == nil {
		p.addError(n.Line, "write the console's address as https://HOST or https://HOST:PORT and nothing else, such as https://anna.help.example.org")
		return ""
	}
	if _, err := destination.ParseURL(address); err != nil {
		p.addError(n.Line, "%v", err)
	}
	return consoleURL("https://" + match[1] + "/console")
}

func (c consoleURL) pageLink(path string) string {
	if c == "" {
		return ""
	}
	return string(c) + "#/" + path
}

// alertLink returns the link to an alert. The console does not know the alert of a test
// notification, so the link for that alert leads to the list of alerts.
func (c consoleURL) alertLink(id string) string {
	if id == testAlertID {
		return c.pageLink("alerts")
	}
	return c.pageLink("alerts/" + url.PathEscape(id))
}

func (c consoleURL) ticketLink(id string) string { return c.pageLink("tickets/" + url.PathEscape(id)) }

// consoleLink returns the link to the message's ticket or alert, or to the list of alerts if the
// message has several.
func (m *message) consoleLink() string {
	if m.ticket != nil {
		return m.console.ticketLink(m.ticket.GetId())
	}
	if len(m.alerts) > 1 {
		return m.console.pageLink("alerts")
	}
	return m.console.alertLink(m.alerts[0].ID)
}

// withoutLinks returns a copy of the message whose text has no links. It is for services that carry
// the link outside the text.
func (m *message) withoutLinks() *message {
	plain := *m
	plain.console = ""
	return &plain
}

func (l language) linkLine(link string) string {
	return l.translate("Open in the console") + ": " + link + "\n"
}
