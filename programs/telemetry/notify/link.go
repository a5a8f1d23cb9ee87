package notify

import (
	"net/url"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/internal/destination"
)

// consoleURL is the console that a receiver's messages link to, as https://HOST/console.
// It is empty for a receiver without one, and then all its links are empty too.
type consoleURL string

// consoleAddress captures the host and the port. It is stricter than url.Parse, which allows
// characters in a host at which a chat would end the link.
var consoleAddress = regexp.MustCompile(`^https://((?:[a-z0-9][a-z0-9._-]{0,252}|\[[0-9a-f:.]+\])(?::\d{1,5})?)(?:/console)?/?$`)

// console reads a console's address, and is empty for a key that was left out.
func (p *parser) console(n *yaml.Node) consoleURL {
	if n == nil {
		return ""
	}
	address := strings.ToLower(strings.TrimSpace(p.text(n)))
	match := consoleAddress.FindStringSubmatch(address)
	if match == nil {
		p.fail(n.Line, "write the console's address as https://HOST or https://HOST:PORT and nothing else, such as https://anna.help.example.org")
		return ""
	}
	if _, err := destination.ParseURL(address); err != nil {
		p.fail(n.Line, "%v", err)
	}
	return consoleURL("https://" + match[1] + "/console")
}

func (c consoleURL) page(path string) string {
	if c == "" {
		return ""
	}
	return string(c) + "#/" + path
}

// alert links to an alert. The console does not know the alert of a test notification, so that
// one links to the list.
func (c consoleURL) alert(id string) string {
	if id == testAlert {
		return c.page("alerts")
	}
	return c.page("alerts/" + url.PathEscape(id))
}

func (c consoleURL) ticket(id string) string { return c.page("tickets/" + url.PathEscape(id)) }

// link leads to the message's ticket or alert, or to the list if it has several alerts.
func (m *message) link() string {
	if m.ticket != nil {
		return m.console.ticket(m.ticket.GetId())
	}
	if len(m.alerts) > 1 {
		return m.console.page("alerts")
	}
	return m.console.alert(m.alerts[0].ID)
}

// withoutLinks copies the message for a service that carries the link outside the text.
func (m *message) withoutLinks() *message {
	plain := *m
	plain.console = ""
	return &plain
}

func (l language) linkLine(link string) string {
	return l.word("Open in the console") + ": " + link + "\n"
}
