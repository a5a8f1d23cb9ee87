package yamlfile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Format is a kind of YAML file, as a sentence names it.
type Format string

// The formats that warren reads.
const (
	Receivers Format = "a receivers file for warren alerts notify"
	Rules     Format = "a Prometheus rule file for warren alerts rules"
	Storage   Format = "a settings file for warren storage"
)

// Expect refuses a file that is plainly of another format, in one sentence. Its
// keys would otherwise each be reported as a mistake.
func Expect(root *yaml.Node, want Format) error {
	if got := formatOf(root); got != "" && got != want {
		return fmt.Errorf("this is %s, not %s", got, want)
	}
	return nil
}

// formatOf is empty for a file that it does not recognise.
func formatOf(root *yaml.Node) Format {
	top := mapping(root)
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return top[key] != nil })
	}
	switch {
	case has("routes", "smtp", "heartbeat") && !has("groups", "retention", "remote"):
		return Receivers
	case mapping(top["route"])["receiver"] != nil, has("inhibit_rules"), hasIntegrations(top["receivers"]):
		return "a configuration file of Prometheus Alertmanager"
	case has("scrape_configs", "alerting", "remote_write"):
		return "the configuration file of a Prometheus server"
	case has("apiVersion") && has("kind"):
		return "a Kubernetes manifest"
	case has("groups") && len(top) == 1:
		return Rules
	}
	return ""
}

// hasIntegrations finds keys such as email_configs in a list of receivers.
func hasIntegrations(receivers *yaml.Node) bool {
	return receivers != nil && slices.ContainsFunc(receivers.Content, func(receiver *yaml.Node) bool {
		for key := range mapping(receiver) {
			if strings.HasSuffix(key, "_configs") {
				return true
			}
		}
		return false
	})
}

// mapping is empty for any other node, and for nil.
func mapping(n *yaml.Node) map[string]*yaml.Node {
	out := map[string]*yaml.Node{}
	if n != nil && n.Kind == yaml.MappingNode {
		for pair := range slices.Chunk(n.Content, 2) {
			out[pair[0].Value] = pair[1]
		}
	}
	return out
}
