package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/fleet/poller/internal/cloud"
	"warren/fleet/poller/kind"
	"warren/fleet/series"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// A guest's details are read every detailsEvery, and every addressEvery while it runs without
	// an address. A poll begins to read them for detailsFor.
	detailsEvery = 10 * time.Minute
	addressEvery = 2 * time.Minute
	detailsFor   = 15 * time.Second

	// lag is how long the cluster's list may take to show what an order has done.
	lag = 30 * time.Second
)

// Kind is "proxmox".
func Kind() kind.Kind {
	user := kind.Username()
	user.Help = "the API token's ID, USER@REALM!NAME, where the secret lacks it"
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "proxmox", Help: "Reads the virtual machines and containers of Proxmox VE, and starts, stops, resizes and tags them.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "https://pve.example.com:8006", Secret: "an API token, as USER@REALM!NAME=SECRET", NeedsSecret: true,
			Many: true, Actions: cloud.Actions(),
			Options: slices.Concat([]*agentlessv1.Option{user, kind.MaxDevices()}, kind.TLSOptions(), []*agentlessv1.Option{kind.Timeout()}),
		},
		Class: "vm", Timeout: cloud.Timeout, Overruns: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			id, secret, err := readToken(string(s.Secret), s.Option("username"))
			if err != nil {
				return nil, err
			}
			prefix, _, _ := strings.Cut(s.Target.URL.Path, "/api2")
			base := url.URL{Scheme: s.Target.URL.Scheme, Host: s.Target.URL.Host, Path: strings.TrimSuffix(prefix, "/") + "/api2/json"}
			client, err := cloud.NewClient(s, &base, secret)
			return cloud.New(s, &cluster{
				api: &api{Client: client, base: base.String(), authorization: "PVEAPIToken=" + id + "=" + secret}, ordered: map[string]time.Time{},
			}), err
		},
	}
}

// cluster is the cloud.Provider.
type cluster struct {
	*api
	// guests are those of the last list, by key.
	guests map[string]*guest
	// templates are by ID. The list does not mark those of a node that is offline.
	templates map[int64]bool
	// noAgents is why guest agents were not asked when that was last tried.
	noAgents error

	mu sync.Mutex
	// ordered is when an order last read a guest, by its path.
	ordered map[string]time.Time
}

// guest is what is kept of one between polls.
type guest struct {
	cloud.Instance
	// seen tells that its state has been known, and resting that it was then stopped on purpose.
	seen, resting bool
	// diskRisk is what its configuration adds to StopRisk.
	diskRisk string
	// read is when its details were read, and failed why they were not.
	read   time.Time
	failed error
	// counters are by metric, as they were at uptime.
	counters, values cloud.Values
	uptime           float64
}

func (c *cluster) Release(context.Context) { c.Close() }

func (c *cluster) List(ctx context.Context, r *kind.Reading) ([]cloud.Instance, error) {
	resources, err := c.get(ctx, "/cluster/resources")
	if err != nil || !resources.IsArray() {
		return nil, cmp.Or(err, cloud.Malformed(product))
	}
	nodes := readNodes(resources, r)
	var all []*guest
	guests, templates := map[string]*guest{}, map[int64]bool{}
	resources.ForEach(func(_, item gjson.Result) bool {
		fields := item.Map()
		if id := fields["vmid"].Int(); fields["template"].Bool() || c.templates[id] && fields["status"].Str == unknown {
			templates[id] = true
		} else if typ := fields["type"].Str; typ == "qemu" || typ == "lxc" {
			i := describe(typ, fields["node"].Str, fields)
			g := cmp.Or(c.guests[i.Key], &guest{})
			i = g.onNode(i, cmp.Or(nodes[i.Host], online))
			g.take(i, fields)
			if guests[i.Key] == nil {
				guests[i.Key] = g
				all = append(all, g)
			}
		}
		return true
	})
	c.guests, c.templates = guests, templates
	c.readDetails(ctx, r, slices.DeleteFunc(slices.Clone(all), func(g *guest) bool { return nodes[g.Host] == offline }), c.lately())
	list := make([]cloud.Instance, len(all))
	for n, g := range all {
		list[n] = g.Instance
		list[n].StopRisk = cmp.Or(g.StopRisk, g.diskRisk)
	}
	return list, nil
}

// lately gives the guests that orders have read within the lag.
func (c *cluster) lately() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.ordered, func(_ string, at time.Time) bool { return time.Since(at) > lag })
	return maps.Clone(c.ordered)
}

// describe reads an entry of the cluster's list, or a guest's own status, which has most of its fields.
func describe(typ, node string, fields map[string]gjson.Result) cloud.Instance {
	key := fmt.Sprintf("%s/%d", typ, fields["vmid"].Int())
	i := cloud.Instance{
		Key: key, Ref: "/nodes/" + url.PathEscape(node) + "/" + key, Name: strings.Clone(fields["name"].Str), Host: strings.Clone(node), Tags: map[string]string{},
		Size:   cloud.Size{CPUs: int(cmp.Or(fields["maxcpu"].Float(), fields["cpus"].Float())), Memory: int(fields["maxmem"].Int() >> 20)},
		Vendor: "Proxmox", Model: map[string]string{"qemu": "QEMU virtual machine", "lxc": "LXC container"}[typ], ResizeStops: typ == "qemu",
	}
	for tag := range strings.FieldsFuncSeq(strings.Clone(fields["tags"].Str), func(r rune) bool { return strings.ContainsRune(";, ", r) }) {
		i.Tags[tag] = ""
	}
	readRunState(&i, fields)
	readHA(&i, typ, fields)
	return i
}

// take notes an entry of the cluster's list, and keeps the details.
func (g *guest) take(i cloud.Instance, fields map[string]gjson.Result) {
	i.Name = cmp.Or(i.Name, g.Name)
	if i.State != g.State || i.Size != g.Size || i.Ref != g.Ref || i.Name != g.Name {
		g.read = time.Time{}
	}
	if g.Key != "" {
		i.Interfaces = g.Interfaces
		i.Serial = g.Serial
		i.Hostname = g.Hostname
		i.ResizeStops = g.ResizeStops
		i.Fingerprint = g.Fingerprint
		i.HotPlug = g.HotPlug
		i.Size = cloud.Size{CPUs: cmp.Or(i.Size.CPUs, g.Size.CPUs), Memory: cmp.Or(i.Size.Memory, g.Size.Memory)}
	}
	g.Instance = i
	// The counters are as old as the uptime beside them, which makes that their clock.
	uptime := fields["uptime"].Float()
	values := cloud.Values{}
	counters := cloud.Values{}
	if cpu := fields["cpu"]; cpu.Type == gjson.Number {
		values[series.CPUUsed] = min(max(cpu.Num, 0), 1)
	}
	if used, total := fields["mem"].Int(), fields["maxmem"].Int(); used > 0 && total > 0 {
		values[series.MemoryUsed] = min(float64(used)/float64(total), 1)
	}
	for name, metric := range map[string]string{"diskread": series.DiskRead, "diskwrite": series.DiskWritten, "netin": series.NetworkReceived, "netout": series.NetworkSent} {
		if !fields[name].Exists() {
			continue
		}
		counters[metric] = float64(fields[name].Uint())
		if before, had := g.counters[metric]; had && uptime > g.uptime && counters[metric] >= before {
			values[metric] = (counters[metric] - before) / (uptime - g.uptime)
		} else if rate, had := g.values[metric]; had && uptime == g.uptime {
			values[metric] = rate
		}
	}
	g.uptime = uptime
	g.values = values
	g.counters = counters
}

// readDetails reads those of the guests that are due, the oldest first.
func (c *cluster) readDetails(ctx context.Context, r *kind.Reading, guests []*guest, ordered map[string]time.Time) {
	due := slices.DeleteFunc(slices.Clone(guests), func(g *guest) bool {
		if _, is := ordered[g.Ref]; is {
			g.read = time.Time{}
		}
		addressed := slices.ContainsFunc(g.Interfaces, func(nic cloud.Interface) bool { return len(nic.Addresses) > 0 })
		return time.Since(g.read) < addressEvery || time.Since(g.read) < detailsEvery && (addressed || g.State != cloud.Running)
	})
	slices.SortStableFunc(due, func(a, b *guest) int { return cmp.Or(a.read.Compare(b.read), ordered[b.Ref].Compare(ordered[a.Ref])) })
	began := time.Now()
	stopped := cloud.Each(ctx, due, func(g *guest) error {
		if time.Since(began) > detailsFor {
			return nil
		}
		_, whole := ordered[g.Ref]
		if g.failed = c.readGuest(ctx, g, whole); g.failed == nil {
			g.read = time.Now()
		} else if cloud.IsThrottled(g.failed) {
			return g.failed
		} else {
			g.read = time.Now().Add(-detailsEvery) // it is tried again after the others
		}
		return nil
	})
	for _, g := range guests {
		stopped = cmp.Or(stopped, g.failed)
	}
	if stopped != nil {
		r.Unread("configurations", stopped)
	}
	if c.noAgents != nil { // the privilege is optional, so this raises no alert
		r.Inventory.Unread = append(r.Inventory.Unread, &fleetv1.UnreadSection{Section: "addresses", Cause: "denied", Reason: c.noAgents.Error()})
	}
}

// readGuest reads a guest's details, and where whole is set also what the cluster's list has.
func (c *cluster) readGuest(ctx context.Context, g *guest, whole bool) error {
	m, err := c.read(ctx, g.Ref, whole)
	if err != nil {
		return err
	}
	if whole {
		g.Instance = m.Instance()
		g.noteState(g.Instance)
	}
	m.complete(&g.Instance)
	g.diskRisk = m.diskRisk()
	path, agent := g.Ref+"/interfaces", m.config["agent"].String()
	if !m.container {
		path = g.Ref + "/agent/network-get-interfaces"
	}
	if g.State != cloud.Running || !m.container && properties(agent, "enabled")["enabled"] != "1" {
		return nil
	}
	found, err := c.get(ctx, path) // which fails while the agent does not run
	if !m.container {
		found = found.Get("result")
		c.noteAgent(err)
	}
	for _, theirs := range found.Array() {
		mac := cmp.Or(theirs.Get("hardware-address").Str, theirs.Get("hwaddr").Str)
		if n := slices.IndexFunc(g.Interfaces, func(nic cloud.Interface) bool { return strings.EqualFold(nic.MAC, mac) }); n >= 0 {
			nic := &g.Interfaces[n]
			for _, a := range theirs.Get("ip-addresses").Array() {
				nic.Addresses = append(nic.Addresses, a.Get("ip-address").Str+"/"+a.Get("prefix").String())
			}
			nic.Addresses = append(nic.Addresses, theirs.Get("inet").Str, theirs.Get("inet6").Str)
		}
	}
	return nil
}

func (c *cluster) noteAgent(outcome error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noAgents = nil
	if cloud.CodeOf(outcome) == denied {
		c.noAgents = errors.New("the API token may not ask guest agents for IP addresses; give it VM.GuestAgent.Audit, or VM.Monitor before Proxmox VE 9")
	}
}

func (c *cluster) Measure(_ context.Context, _ *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	values := make(map[string]cloud.Values, len(running))
	for _, i := range running {
		values[i.Key] = c.guests[i.Key].values
	}
	return values
}
