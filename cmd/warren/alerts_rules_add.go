package main

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

// noOwnRules is the rule file that means the same as none.
const noOwnRules = "with_defaults: true\ngroups: []\n"

var withDefaults = regexp.MustCompile(`(?m)^with_defaults: *true\b`)

// keepsDefaults tells that a rule file adds to the default rules.
func keepsDefaults(text []byte) bool { return withDefaults.Match(text) }

func newRulesAdd(rules settingsFile) *cobra.Command {
	req := &fleetv1.PutDocumentRequest{Kind: rules.kind}
	cmd := &cobra.Command{
		Use:   "add FILE",
		Short: "Add the rules of a file to those in force",
		Long: `Add the rules of a Prometheus rule file to those in force. The default rules
stay and those of later versions arrive, unless a file that you applied has
replaced them. A rule replaces one of the same name. To take a rule out again,
edit what show prints and apply that.`,
		Example: "  warren alerts rules add mine.yaml",
		Args:    exactArgs("FILE"),
	}
	cmd.RunE = rules.asking(func(ctx context.Context, c *client.Local, args []string) error {
		added, err := rules.readSettings(args[0])
		if err != nil {
			return err
		}
		// The file alone is checked first, so that errors name its own lines.
		if _, err := c.Check(ctx, rules.kind, added); err != nil {
			return inFile(args[0], err)
		}
		inForce, err := c.Documents.Get(ctx, &fleetv1.GetDocumentRequest{Kind: rules.kind})
		if err != nil && fault.Of(err).Reason == client.NoDocument {
			inForce = &fleetv1.DocumentVersion{Body: []byte(noOwnRules)}
		} else if err != nil {
			return err
		}
		req.IfRevision = new(inForce.GetRevision())
		if req.Body, err = mergeRules(inForce.GetBody(), added); err != nil {
			return fault.New(fault.Invalid, "the rules cannot be added: %w", err).Try("warren alerts rules show > rules.yaml, add them there, and apply that")
		}
		rules.question = "" // nothing is lost
		return rules.apply(ctx, c, args[0], req)
	})
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show what would happen, change nothing")
	return cmd
}

// mergeRules puts the groups of one valid rule file into another, and keeps the comments of both.
// Rules of the same name go, and groups of the same name become one.
func mergeRules(into, added []byte) ([]byte, error) {
	var file, more yaml.Node
	if err := errors.Join(yaml.Unmarshal(into, &file), yaml.Unmarshal(added, &more)); err != nil {
		return nil, err
	}
	groups, newGroups := yamlField(&file, "groups"), yamlField(&more, "groups")
	if groups.Kind != yaml.SequenceNode || len(newGroups.Content) == 0 {
		return nil, errors.New("the file has no rules")
	}
	replaced := map[string]bool{}
	for _, group := range newGroups.Content {
		for _, rule := range yamlField(group, "rules").Content {
			replaced[ruleName(rule)] = true
		}
	}
	for _, group := range groups.Content {
		rules := yamlField(group, "rules")
		rules.Content = slices.DeleteFunc(rules.Content, func(rule *yaml.Node) bool { return replaced[ruleName(rule)] })
	}
	groups.Content = slices.DeleteFunc(groups.Content, func(group *yaml.Node) bool { return len(yamlField(group, "rules").Content) == 0 })
	for _, group := range newGroups.Content {
		if err := addGroup(groups, group); err != nil {
			return nil, err
		}
	}
	groups.Style = 0
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(&file), encoder.Close()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// addGroup refuses to join two groups whose settings, such as interval or labels, differ.
func addGroup(groups, group *yaml.Node) error {
	name := yamlField(group, "name").Value
	i := slices.IndexFunc(groups.Content, func(other *yaml.Node) bool { return yamlField(other, "name").Value == name })
	if i < 0 {
		groups.Content = append(groups.Content, group)
		return nil
	}
	for _, key := range []string{"interval", "limit", "query_offset", "labels"} {
		theirs, _ := yaml.Marshal(yamlField(groups.Content[i], key)) // a parsed node always encodes
		ours, _ := yaml.Marshal(yamlField(group, key))
		if !bytes.Equal(theirs, ours) {
			return errors.New("the group " + name + " is in force with another value of " + key)
		}
	}
	rules := yamlField(groups.Content[i], "rules")
	rules.Content = append(rules.Content, yamlField(group, "rules").Content...)
	return nil
}

func ruleName(rule *yaml.Node) string {
	return yamlField(rule, "alert").Value + yamlField(rule, "record").Value
}

// yamlField is the value of a key of a mapping or a document; an empty node where there is none.
func yamlField(node *yaml.Node, key string) *yaml.Node {
	switch {
	case node.Kind == yaml.DocumentNode && len(node.Content) == 1:
		return yamlField(node.Content[0], key)
	case node.Kind == yaml.AliasNode:
		return yamlField(node.Alias, key)
	}
	for i := 0; node.Kind == yaml.MappingNode && i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == key {
			return node.Content[i+1]
		}
	}
	return &yaml.Node{Kind: yaml.ScalarNode}
}
