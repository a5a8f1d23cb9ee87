package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

type discoveredJSON struct {
	Address string `json:"address"`
	// Addresses are the device's further addresses.
	Addresses []string `json:"addresses"`
	MAC       string   `json:"mac"`
	Maker     string   `json:"maker"`
	Name      string   `json:"name"`
	Model     string   `json:"model"`
	Class     string   `json:"class"`
	Ports     []uint32 `json:"ports"`
	// FoundBy has the ways in which the device was found, such as `arp`, `ping`, `snmp` and `tcp`.
	FoundBy []string `json:"found_by"`
	// Kind and `target` are what `discover adopt` would add, and are empty where nothing can be polled.
	Kind      string   `json:"kind"`
	Target    string   `json:"target"`
	Site      string   `json:"site"`
	Member    string   `json:"member"`
	Sources   []string `json:"sources"`
	FirstSeen string   `json:"first_seen"`
	LastSeen  string   `json:"last_seen"`
}

type sweepJSON struct {
	Site   string `json:"site"`
	Subnet string `json:"subnet"`
	// Every is a duration such as `1h`, or `off`.
	Every   string `json:"every"`
	Problem string `json:"problem"`
}

type adoptionJSON struct {
	Address string `json:"address"`
	Name    string `json:"name"`
	Kind    string `json:"kind"`
	Target  string `json:"target"`
	Adopted bool   `json:"adopted"`
	Problem string `json:"problem"`
	DryRun  bool   `json:"dry_run"`
}

func (a *app) optionalSecret(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	return a.readSecret(file)
}

func newDiscover(a *app) *cobra.Command {
	var req agentlessv1.DiscoverRequest
	var every, secretFile string
	cmd := &cobra.Command{
		Use:   "discover [SITE]",
		Short: "List what the LAN of a site holds",
		Long: `Have a gateway sweep the signed routes of a site, or of all sites, and the subnets
of its sources. It asks by ARP, ping, a few TCP ports, mDNS, SSDP, SNMP and IPMI. A
subnet can be at most a /20. A host that is new since the last sweep is an event of
the gateway. For admins.

The SNMP community is sent, unencrypted, to every host that is asked.`,
		Example:           "  warren discover paris --secret-file community.txt\n  warren discover paris --every 1h\n  warren discover adopt --all",
		Args:              upTo(1),
		ValidArgsFunction: a.completeFromSites(siteLabel),
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		if req.Last && (every != "" || secretFile != "") {
			return fault.New(fault.Invalid, "--last sweeps nothing, so it takes neither --every nor --secret-file").Try("warren discover --help")
		}
		if req.Community, err = a.optionalSecret(secretFile); err != nil {
			return err
		}
		req.Site = validText(strings.Join(args, ""))
		if cmd.Flags().Changed("every") {
			return a.scheduleSweeps(ctx, c, &req, every)
		}
		if !req.Last && !a.json {
			a.say("Sweeping. A /24 takes a few seconds, and a /20 up to a minute.")
		}
		res, err := c.Discovery.Discover(ctx, &req)
		if err != nil {
			return err
		}
		return a.printDiscovered(res)
	})
	cmd.Flags().BoolVar(&req.Last, "last", false, "show what the last sweep has found, and sweep nothing")
	cmd.Flags().StringVar(&every, "every", "", "sweep regularly, such as 1h; off ends that")
	cmd.Flags().StringVar(&secretFile, "secret-file", "", `file with the SNMP community to try instead of "public"`)
	a.completeFlag(cmd, "every", oneOf("15m", "1h", "1d", "off"))
	cmd.AddCommand(newDiscoverAdopt(a))
	return cmd
}

func (a *app) printDiscovered(res *agentlessv1.DiscoverResponse) error {
	for _, s := range res.GetSweeps() {
		where := strings.TrimSpace(s.GetSite() + " " + s.GetSubnet())
		switch {
		case s.GetTime() != 0 && !a.json:
			a.say("%s: swept by %s at %s.", where, s.GetPoller(), clock(millis(s.GetTime())))
		case s.GetTime() == 0 && s.GetProblem() == "":
			a.say("%s has not been swept yet. To sweep it: warren discover", where)
		}
		if s.GetProblem() != "" {
			a.say("%s: %s", where, printable(s.GetProblem()))
		}
	}
	out := []discoveredJSON{}
	rows := [][]string{}
	open := false
	for _, found := range res.GetHosts() {
		h := found.GetHost()
		out = append(out, discoveredJSON{
			h.GetAddress(), nonNil(h.GetAddresses()), h.GetMac(), h.GetMaker(), h.GetName(), h.GetModel(), h.GetClass(), nonNil(h.GetPorts()), nonNil(h.GetFoundBy()),
			h.GetKind(), h.GetTarget(), found.GetSite(), found.GetMember(), nonNil(found.GetSources()), stamp(millis(found.GetFirstSeen())), stamp(millis(found.GetLastSeen())),
		})
		known := "-"
		switch {
		case found.GetMember() != "":
			known = "member " + found.GetMember()
		case len(found.GetSources()) > 0:
			known = "source " + strings.Join(found.GetSources(), ", ")
		default:
			open = true
		}
		address := h.GetAddress()
		if more := len(h.GetAddresses()); more > 0 {
			address += fmt.Sprintf(" +%d", more)
		}
		rows = append(rows, []string{address, dash(found.GetSite()), dash(h.GetName()), h.GetClass(), dash(h.GetKind()), known, dash(h.GetMac()), dash(h.GetMaker()), h.GetModel()})
	}
	switch {
	case a.json:
		// JSON of discover: A subnet that was not swept is named on standard error.
		return a.printJSON(out)
	case len(res.GetSweeps()) == 0:
		a.say("There is no signed route or subnet. To add one: warren gateway routes add SUBNET")
	case len(rows) > 0:
		if err := a.table([]string{"ADDRESS", "SITE", "NAME", "CLASS", "KIND", "KNOWN AS", "MAC", "MAKER", "MODEL"}, rows); err != nil || !open {
			return err
		}
		a.say("To monitor them: warren discover adopt ADDRESS, or --all")
	}
	return nil
}

func (a *app) scheduleSweeps(ctx context.Context, c *client.Local, req *agentlessv1.DiscoverRequest, word string) error {
	every, err := parseSpan(word)
	if word == "off" {
		every = 0
	} else if err != nil || every < time.Second || every > 24*time.Hour {
		return fault.New(fault.Invalid, "--every needs a length of time of at most a day, or off").Try("--every 1h")
	}
	res, err := c.Discovery.Schedule(ctx, &agentlessv1.ScheduleRequest{Site: req.GetSite(), EveryMs: uint32(every.Milliseconds()), Community: req.GetCommunity()})
	if err != nil {
		return err
	}
	out := []sweepJSON{}
	rows := [][]string{}
	for _, s := range res.GetSweeps() {
		one := sweepJSON{s.GetSite(), s.GetSubnet(), "off", s.GetProblem()}
		note := one.Problem
		if s.GetEveryMs() != 0 {
			one.Every = spanWords(time.Duration(s.GetEveryMs()) * time.Millisecond)
			if every == 0 {
				note = "it is a source of its own; try: warren sources remove NAME"
			}
		}
		out = append(out, one)
		rows = append(rows, []string{dash(one.Site), one.Subnet, one.Every, note})
	}
	if a.json {
		// JSON of discover --every.
		return a.printJSON(out)
	}
	return a.table([]string{"SITE", "SUBNET", "EVERY", "NOTE"}, rows)
}

func newDiscoverAdopt(a *app) *cobra.Command {
	var req agentlessv1.AdoptRequest
	var username, secretFile string
	cmd := &cobra.Command{
		Use:   "adopt ADDRESS... | --all",
		Short: "Monitor what was discovered",
		Long: `Add the source that fits each host: SNMP, Redfish, IPMI, an exporter, HTTP, TCP or
ping. --all takes every host that is neither a member nor polled yet, and skips
those that need a login. What has not been swept yet is swept first. For admins.`,
		Example: `  warren discover adopt --all --site paris --secret-file community.txt
  warren discover adopt 10.1.0.9 --name db-bmc --username monitor --secret-file password.txt`,
		Args: upTo(1 << 12),
		ValidArgsFunction: func(cmd *cobra.Command, given []string, _ string) ([]string, cobra.ShellCompDirective) {
			return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) (out []string) {
				res, _ := c.Discovery.Discover(ctx, &agentlessv1.DiscoverRequest{Site: req.Site, Last: true})
				for _, h := range res.GetHosts() {
					if address := h.GetHost().GetAddress(); h.GetMember() == "" && len(h.GetSources()) == 0 && !slices.Contains(given, address) {
						out = append(out, address)
					}
				}
				return out
			}), cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		req.Addresses, req.Tags = mapped(args, validText), mapped(bareTags(req.Tags), validText)
		req.Site = validText(req.Site)
		req.Name = validText(req.Name)
		req.Kind = strings.ToLower(validText(req.Kind))
		if req.Secret, err = a.optionalSecret(secretFile); err != nil {
			return err
		}
		if username != "" {
			req.Options = map[string]string{"username": validText(username)}
			if req.Secret == nil && a.interactive() {
				if req.Secret, err = a.askSecret(&agentlessv1.Kind{Secret: "the password"}); err != nil {
					return err
				}
			}
		}
		res, err := c.Discovery.Adopt(ctx, &req)
		if err != nil {
			return err
		}
		return a.printAdoptions(&req, res.GetAdopted())
	})
	f := cmd.Flags()
	f.BoolVar(&req.All, "all", false, "every host that is neither a member nor polled yet")
	siteFlag(a, cmd, &req.Site, "only the hosts of this site")
	f.StringVar(&req.Name, "name", "", "the name of the source (default: made of the host's own)")
	f.StringVar(&req.Kind, "kind", "", "the kind of the source (default: the one that fits)")
	f.StringSliceVar(&req.Tags, "tag", nil, "a tag, by which policies and selectors can name it")
	f.StringVar(&username, "username", "", "the user to log in as")
	f.StringVar(&secretFile, "secret-file", "", "file with the SNMP community or, with --username, the password")
	f.BoolVar(&req.DryRun, "dry-run", false, "show what would be added, add nothing")
	a.completeFlag(cmd, "kind", oneOf(slices.DeleteFunc(kindNames(), func(k string) bool { return k == "subnet" })...))
	return cmd
}

// printAdoptions fails where an address that was named is not adopted.
func (a *app) printAdoptions(req *agentlessv1.AdoptRequest, results []*agentlessv1.Adopted) (err error) {
	out := []adoptionJSON{}
	rows := [][]string{}
	skipped := false
	done := "adopted"
	if req.GetDryRun() {
		done = "would be adopted"
	}
	for _, r := range results {
		out = append(out, adoptionJSON{r.GetAddress(), r.GetName(), r.GetKind(), r.GetTarget(), r.GetProblem() == "", r.GetProblem(), req.GetDryRun()})
		result := done
		if r.GetProblem() != "" {
			result = "skipped: " + r.GetProblem()
			skipped = true
		}
		rows = append(rows, []string{r.GetAddress(), dash(r.GetName()), dash(r.GetKind()), result})
	}
	switch {
	case a.json:
		// JSON of discover adopt.
		err = a.printJSON(out)
	case len(rows) == 0:
		a.say("Nothing to adopt: the last sweep has found no host that is neither a member nor polled.")
	default:
		err = a.table([]string{"ADDRESS", "NAME", "KIND", "RESULT"}, rows)
	}
	if err == nil && skipped && !req.GetAll() {
		return exitCode(1)
	}
	return err
}
