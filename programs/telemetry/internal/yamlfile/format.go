package yamlfile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Format is a kind of YAML file. Its value describes that kind in error messages.
type Format string

// The formats that warren reads.
const (
	Receivers Format = "a receivers file for warren alerts notify"
	Rules     Format = "a Prometheus rule file for warren alerts rules"
	Storage   Format = "a settings file for warren storage"
)

// Expect returns a one-sentence error if the file clearly has a format other than want. Without
// this check, each of the file's keys would be reported as a separate mistake.
func Expect(root *yaml.Node, want Format) error {
	if got := guessFormat(root); got != "" && got != want {
		return fmt.Errorf("this is %s, not %s", got, want)
	}
	return nil
}

// guessFormat recognises a file by its top-level keys. It returns "" for a file that it does not
// recognise.
func guessFormat(root *yaml.Node) Format {
	topLevel := valuesByKey(root)
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return topLevel[key] != nil })
	}

	switch {
	case has("routes", "smtp", "heartbeat") && !has("groups", "retention", "remote"):
		return Receivers
	case valuesByKey(topLevel["route"])["receiver"] != nil, has("inhibit_rules"), hasIntegrations(topLevel["receivers"]):
		return "a configuration file of Prometheus Alertmanager"
	case has("scrape_configs", "alerting", "remote_write"):
		return "the configuration file of a Prometheus server"
	case has("apiVersion") && has("kind"):
		return "a Kubernetes manifest"
	case has("groups") && len(topLevel) == 1:
		return Rules
	}
	return ""
}

// hasIntegrations reports whether a list of receivers has Alertmanager's keys, such as
// email_configs.
func hasIntegrations(receivers *yaml.Node) bool {
	return receivers != nil && slices.ContainsFunc(receivers.Content, func(receiver *yaml.Node) bool {
		for key := range valuesByKey(receiver) {
			if strings.HasSuffix(key, "_configs") {
				return true
			}
		}
		return false
	})
}

// valuesByKey returns the entries of a mapping node. The result is empty for any other node, and
// for nil.
func valuesByKey(n *yaml.Node) map[string]*yaml.Node {
	out := map[string]*yaml.Node{}
	if n != nil && n.Kind == yaml.MappingNode {
		for pair := range slices.Chunk(n.Content, 2) {
			out[pair[0].Value] = pair[1]
		}
	}
	return out
}
