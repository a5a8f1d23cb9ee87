package main

import (
	"context"
	"strings"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/sshconfig"
	"warren/node/client"
)

// ansibleGroup is a group in Ansible's YAML inventory.
type ansibleGroup struct {
	Hosts    map[string]map[string]any `yaml:"hosts"`
	Children map[string]ansibleGroup   `yaml:"children,omitempty"`
}

// ansibleText is a value that Ansible takes as it is. Without the tag, it would evaluate {{ }} in it.
type ansibleText string

// MarshalYAML implements yaml.Marshaler.
func (t ansibleText) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!unsafe", Style: yaml.DoubleQuotedStyle, Value: string(t)}, nil
}

// printAnsibleInventory prints the machines of a search that run warren.
func (a *app) printAnsibleInventory(ctx context.Context, c *client.Local, query string, view customerView) error {
	status, err := c.Node.Status(ctx, &warrenv1.StatusRequest{})
	if err != nil {
		return err
	}
	found, err := searchOfCustomer(ctx, c, &fleetv1.SearchRequest{Query: query, RecordsOnly: true, MembersOnly: true}, view.code)
	if err != nil {
		return err
	}
	defer a.sayMissing(found, query)

	all := ansibleGroup{Hosts: map[string]map[string]any{}, Children: map[string]ansibleGroup{}}
	for _, hit := range found.GetHits() {
		d := hit.GetRecord()
		if d.GetRevoked() || d.GetRemoved() || d.GetRole() == "client" {
			continue
		}
		fullName := sshconfig.FullName(d.GetName(), status.GetMesh())
		host := d.GetName()
		if host == "all" || host == "ungrouped" { // it would take the place of Ansible's own group
			host = fullName
		}
		all.Hosts[host] = map[string]any{
			// The short name may already mean another host to ssh.
			"ansible_host":    ansibleText(fullName),
			"warren_id":       ansibleText(d.GetId()),
			"warren_role":     ansibleText(d.GetRole()),
			"warren_customer": ansibleText(d.GetCustomer()),
			"warren_site":     ansibleText(d.GetSite()),
			"warren_tags":     mapped(d.GetTags(), func(tag string) ansibleText { return ansibleText(tag) }),
		}
		all.join(host, "customer", d.GetCustomer())
		all.join(host, "site", d.GetSite())
		for _, tag := range d.GetTags() {
			all.join(host, "tag", tag)
		}
	}

	encoder := yaml.NewEncoder(a.out)
	encoder.SetIndent(2)
	return encoder.Encode(map[string]ansibleGroup{"all": all})
}

// join puts a host into the child group KIND_LABEL, unless the label is empty.
func (g ansibleGroup) join(host, kind, label string) {
	if label == "" {
		return
	}
	name := kind + "_" + strings.ReplaceAll(client.Label(label), "-", "_")
	if _, exists := g.Children[name]; !exists {
		g.Children[name] = ansibleGroup{Hosts: map[string]map[string]any{}}
	}
	g.Children[name].Hosts[host] = nil
}
