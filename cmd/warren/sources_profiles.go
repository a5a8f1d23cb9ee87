package main

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

type profileJSON struct {
	Name    string `json:"name"`
	Summary string `json:"summary"`
	// Author is empty for a built-in profile.
	Author string `json:"author"`
	Saved  string `json:"saved"`
	Text   string `json:"text"`
}

func profileOf(l *agentlessv1.ListedProfile) profileJSON {
	p := l.GetProfile()
	return profileJSON{p.GetName(), p.GetSummary(), l.GetAuthor(), stamp(millis(l.GetTime())), string(p.GetText())}
}

func listProfiles(ctx context.Context, c *client.Local) ([]profileJSON, error) {
	r, err := c.Sources.Profiles(ctx, &agentlessv1.ProfilesRequest{})
	out := []profileJSON{}
	for _, l := range r.GetProfiles() {
		out = append(out, profileOf(l))
	}
	return out, err
}

func profileNames(ctx context.Context, c *client.Local) (names []string) {
	all, _ := listProfiles(ctx, c)
	for _, p := range all {
		names = append(names, p.Name)
	}
	return names
}

func newSourcesProfiles(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profiles",
		Short: "List the SNMP profiles",
		Long: `List the profiles, which say what to read from a device by SNMP. Every profile
whose OIDs a device answers is used for it.`,
		Example: "  warren sources profiles",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			all, err := listProfiles(ctx, c)
			if err != nil {
				return err
			}
			if a.json {
				// JSON of sources profiles.
				return a.printJSON(all)
			}
			var rows [][]string
			for _, p := range all {
				rows = append(rows, []string{p.Name, cmp.Or(p.Author, "built in"), p.Summary})
			}
			return a.table([]string{"NAME", "AUTHOR", "WHAT IT READS"}, rows)
		}),
	}
	cmd.AddCommand(newProfilesShow(a), newProfilesAdd(a), newProfilesRemove(a))
	return cmd
}

func newProfilesShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "show NAME",
		Short:             "Print an SNMP profile",
		Example:           "  warren sources profiles show ups > my-ups.yaml",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(profileNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			all, err := listProfiles(ctx, c)
			for _, p := range all {
				if p.Name == args[0] && a.json {
					// JSON of sources profiles show.
					return a.printJSON(p)
				} else if p.Name == args[0] {
					_, err := a.out.Write([]byte(p.Text))
					return err
				}
			}
			return cmp.Or[error](err, fault.New(fault.NotFound, "there is no profile %.70q", args[0]).Try("warren sources profiles"))
		}),
	}
}

func newProfilesAdd(a *app) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "add FILE",
		Short: "Add or replace an SNMP profile",
		Long: `Check a profile and give it to all pollers. It replaces one of the same name, even
a built-in one. For admins.`,
		Example: "  warren sources profiles add my-ups.yaml",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			text, err := a.readSettings(args[0])
			if err != nil {
				return err
			}
			stem := strings.ToLower(strings.TrimSuffix(filepath.Base(args[0]), filepath.Ext(args[0])))
			r, err := c.Sources.SaveProfile(ctx, &agentlessv1.Profile{Name: cmp.Or(name, strings.NewReplacer("_", "-", " ", "-").Replace(stem)), Text: text})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of sources profiles add.
				return a.printJSON(profileOf(r))
			}
			a.say("Saved the profile %s: %s\nTo see whether it fits a device: warren sources test NAME", r.GetProfile().GetName(), printable(r.GetProfile().GetSummary()))
			return nil
		}),
	}
	cmd.Flags().StringVar(&name, "name", "", "the profile's name (default: the file's)")
	return cmd
}

func newProfilesRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Remove an SNMP profile that an admin has added",
		Example:           "  warren sources profiles remove my-ups",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(profileNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			var removed *agentlessv1.ListedProfile
			return a.removing(dry, func(dry bool) (what string, err error) {
				removed, err = c.Sources.RemoveProfile(ctx, &agentlessv1.RemoveRequest{Name: args[0], DryRun: dry})
				return "the profile " + args[0], err
			}, func() any {
				// JSON of sources profiles remove.
				return struct {
					profileJSON
					DryRun bool `json:"dry_run"`
				}{profileOf(removed), dry}
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be removed, remove nothing")
	return cmd
}
