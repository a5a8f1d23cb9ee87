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

	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

const (
	// detailsInterval is how often a guest's details are read.
	detailsInterval = 10 * time.Minute
	// noAddressInterval replaces detailsInterval while a guest runs without a known address.
	noAddressInterval = 2 * time.Minute
	// detailsBudget limits the time that one poll spends on details. After it, no further guest is
	// begun.
	detailsBudget = 15 * time.Second

	// listLag is how long the cluster's list may take to show the effect of an order.
	listLag = 30 * time.Second
)

// Kind describes the kind "proxmox".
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
		Class: "vm", Timeout: cloud.Timeout, MayOverrun: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			id, secret, err := parseToken(string(s.Secret), s.Option("username"))
			if err != nil {
				return nil, err
			}

			prefix, _, _ := strings.Cut(s.Target.URL.Path, "/api2")
			base := url.URL{Scheme: s.Target.URL.Scheme, Host: s.Target.URL.Host, Path: strings.TrimSuffix(prefix, "/") + "/api2/json"}
			client, err := cloud.NewClient(s, &base, secret)
			return cloud.New(s, &cluster{
				api: &api{Client: client, baseURL: base.String(), authorization: "PVEAPIToken=" + id + "=" + secret}, orderedAt: map[string]time.Time{},
			}), err
		},
	}
}

// cluster is a Proxmox VE cluster or a single node. It implements cloud.Provider.
type cluster struct {
	*api
	// guests holds the guests of the last list, by key.
	guests map[string]*guest
	// templates holds the IDs of templates. They have to be remembered, since the list does not
	// mark templates whose node is offline.
	templates map[int64]bool
	// agentAccessErr is set if the token was not allowed to ask guest agents at the last attempt.
	agentAccessErr error

	mu sync.Mutex
	// orderedAt is when an order last read each guest, by the guest's path.
	orderedAt map[string]time.Time
}

// guest is the state of one virtual machine or container that is kept between polls.
type guest struct {
	cloud.Instance
	// stateKnown means that some poll has learned the guest's state. stoppedOnPurpose means that
	// the last known state was Stopped, without a fault.
	stateKnown, stoppedOnPurpose bool
	// diskRisk is the risk of a stop that follows from the guest's disks. It is used if StopRisk is
	// empty.
	diskRisk string
	// detailsReadAt is when the guest's details were last read, and detailsErr is why the last
	// attempt failed.
	detailsReadAt time.Time
	detailsErr    error
	// counters holds the guest's cumulative counters by metric. values holds the measurements to
	// report, including the counters' rates.
	counters, values cloud.Values
	// uptime is the guest's uptime in seconds when the counters were sampled.
	uptime float64
}

func (c *cluster) Release(context.Context) { c.Close() }

func (c *cluster) List(ctx context.Context, r *kind.Reading) ([]cloud.Instance, error) {
	resources, err := c.get(ctx, "/cluster/resources")
	if err != nil || !resources.IsArray() {
		return nil, cmp.Or(err, cloud.MalformedError(product))
	}

	nodeStates := readNodes(resources, r)
	var all []*guest
	guests := map[string]*guest{}
	templates := map[int64]bool{}
	// Update the guests from the list, and leave out the templates.
	resources.ForEach(func(_, item gjson.Result) bool {
		fields := item.Map()
		id := fields["vmid"].Int()
		isUnmarkedTemplate := c.templates[id] && fields["status"].Str == statusUnknown
		if fields["template"].Bool() || isUnmarkedTemplate {
			templates[id] = true
		} else if typ := fields["type"].Str; typ == "qemu" || typ == "lxc" {
			i := parseInstance(typ, fields["node"].Str, fields)
			g := cmp.Or(c.guests[i.Key], &guest{})
			i = g.applyNodeState(i, cmp.Or(nodeStates[i.Host], nodeOnline))
			g.update(i, fields)
			if guests[i.Key] == nil {
				guests[i.Key] = g
				all = append(all, g)
			}
		}
		return true
	})
	c.guests = guests
	c.templates = templates

	reachable := slices.DeleteFunc(slices.Clone(all), func(g *guest) bool { return nodeStates[g.Host] == nodeOffline })
	c.readDetails(ctx, r, reachable, c.pruneRecentOrders())
	list := make([]cloud.Instance, len(all))
	for n, g := range all {
		list[n] = g.Instance
		list[n].StopRisk = cmp.Or(g.StopRisk, g.diskRisk)
	}
	return list, nil
}

// pruneRecentOrders deletes the entries of c.orderedAt that are older than listLag, and returns a
// copy of the remaining entries.
func (c *cluster) pruneRecentOrders() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.orderedAt, func(_ string, at time.Time) bool { return time.Since(at) > listLag })
	return maps.Clone(c.orderedAt)
}

// parseInstance converts an entry of the cluster's list, or a guest's own status, which has most of
// the same fields. typ is "qemu" or "lxc".
func parseInstance(typ, node string, fields map[string]gjson.Result) cloud.Instance {
	key := fmt.Sprintf("%s/%d", typ, fields["vmid"].Int())
	i := cloud.Instance{
		Key: key, Ref: "/nodes/" + url.PathEscape(node) + "/" + key, Name: strings.Clone(fields["name"].Str), Host: strings.Clone(node), Tags: map[string]string{},
		Size:   cloud.Size{CPUs: int(cmp.Or(fields["maxcpu"].Float(), fields["cpus"].Float())), Memory: int(fields["maxmem"].Int() >> 20)},
		Vendor: "Proxmox", Model: map[string]string{"qemu": "QEMU virtual machine", "lxc": "LXC container"}[typ], ResizeStops: typ == "qemu",
	}

	for tag := range strings.FieldsFuncSeq(strings.Clone(fields["tags"].Str), func(r rune) bool { return strings.ContainsRune(";, ", r) }) {
		i.Tags[tag] = ""
	}
	applyRunState(&i, fields)
	applyHAState(&i, typ, fields)
	return i
}

// update applies an entry of the cluster's list. It keeps the details, and computes the rates.
func (g *guest) update(i cloud.Instance, fields map[string]gjson.Result) {
	i.Name = cmp.Or(i.Name, g.Name)
	// If the guest has changed, its details are due at once.
	identityChanged := i.Ref != g.Ref || i.Name != g.Name
	if i.State != g.State || i.Size != g.Size || identityChanged {
		g.detailsReadAt = time.Time{}
	}

	// The list lacks a guest's details, so a known guest keeps those that were read earlier.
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

	// The counters were sampled together with the uptime, so the uptime serves as their clock.
	uptime := fields["uptime"].Float()
	values := cloud.Values{}
	counters := cloud.Values{}
	if cpu := fields["cpu"]; cpu.Type == gjson.Number {
		values[series.CPUUsed] = min(max(cpu.Num, 0), 1)
	}
	used := fields["mem"].Int()
	total := fields["maxmem"].Int()
	if used > 0 && total > 0 {
		values[series.MemoryUsed] = min(float64(used)/float64(total), 1)
	}

	// Turn each counter into a rate. If the list has no newer sample than in the last poll, the
	// last rate is repeated.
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

// readDetails reads the details of the guests that are due, the oldest details first. A guest in
// orderedAt is always due.
func (c *cluster) readDetails(ctx context.Context, r *kind.Reading, guests []*guest, orderedAt map[string]time.Time) {
	var due []*guest
	for _, g := range guests {
		if _, wasOrdered := orderedAt[g.Ref]; wasOrdered {
			g.detailsReadAt = time.Time{}
		}
		interval := detailsInterval
		hasAddress := slices.ContainsFunc(g.Interfaces, func(nic cloud.Interface) bool { return len(nic.Addresses) > 0 })
		if g.State == cloud.Running && !hasAddress {
			interval = noAddressInterval
		}
		if time.Since(g.detailsReadAt) >= interval {
			due = append(due, g)
		}
	}

	slices.SortStableFunc(due, func(a, b *guest) int {
		return cmp.Or(a.detailsReadAt.Compare(b.detailsReadAt), orderedAt[b.Ref].Compare(orderedAt[a.Ref]))
	})

	began := time.Now()
	firstErr := cloud.ForEachParallel(ctx, due, func(g *guest) error {
		if time.Since(began) > detailsBudget {
			return nil
		}
		_, withStatus := orderedAt[g.Ref]
		if g.detailsErr = c.readGuest(ctx, g, withStatus); g.detailsErr == nil {
			g.detailsReadAt = time.Now()
		} else if cloud.IsThrottled(g.detailsErr) {
			return g.detailsErr
		} else {
			// The guest stays due, and is tried again after the others.
			g.detailsReadAt = time.Now().Add(-detailsInterval)
		}
		return nil
	})

	for _, g := range guests {
		firstErr = cmp.Or(firstErr, g.detailsErr)
	}
	if firstErr != nil {
		r.MarkUnread("configurations", firstErr)
	}
	if c.agentAccessErr != nil { // the privilege is optional, so this raises no alert
		r.Inventory.Unread = append(r.Inventory.Unread, &fleetv1.UnreadSection{Section: "addresses", Cause: "denied", Reason: c.agentAccessErr.Error()})
	}
}

// readGuest reads a guest's details. With withStatus it also reads the guest's own status, which is
// newer than the cluster's list.
func (c *cluster) readGuest(ctx context.Context, g *guest, withStatus bool) error {
	m, err := c.readMachine(ctx, g.Ref, withStatus)
	if err != nil {
		return err
	}

	if withStatus {
		g.Instance = m.Instance()
		g.rememberState(g.Instance)
	}
	m.addConfigDetails(&g.Instance)
	g.diskRisk = m.diskRisk()

	// Ask a running guest for its IP addresses. A virtual machine needs a guest agent for that.
	path := g.Ref + "/interfaces"
	if !m.isContainer {
		path = g.Ref + "/agent/network-get-interfaces"
	}
	hasAgent := parseProperties(m.config["agent"].String(), "enabled")["enabled"] == "1"
	if g.State != cloud.Running || (!m.isContainer && !hasAgent) {
		return nil
	}

	// This call fails while the guest agent does not run, which does not count as an error.
	interfaces, err := c.get(ctx, path)
	if !m.isContainer {
		interfaces = interfaces.Get("result")
		c.recordAgentAccess(err)
	}

	for _, reported := range interfaces.Array() {
		mac := cmp.Or(reported.Get("hardware-address").Str, reported.Get("hwaddr").Str)
		if n := slices.IndexFunc(g.Interfaces, func(nic cloud.Interface) bool { return strings.EqualFold(nic.MAC, mac) }); n >= 0 {
			nic := &g.Interfaces[n]
			for _, address := range reported.Get("ip-addresses").Array() {
				nic.Addresses = append(nic.Addresses, address.Get("ip-address").Str+"/"+address.Get("prefix").String())
			}
			nic.Addresses = append(nic.Addresses, reported.Get("inet").Str, reported.Get("inet6").Str)
		}
	}
	return nil
}

// recordAgentAccess records whether the token may ask guest agents. err is the result of such a
// call.
func (c *cluster) recordAgentAccess(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agentAccessErr = nil
	if cloud.CodeOf(err) == codeDenied {
		c.agentAccessErr = errors.New("the API token may not ask guest agents for IP addresses; give it VM.GuestAgent.Audit, or VM.Monitor before Proxmox VE 9")
	}
}

func (c *cluster) Measure(_ context.Context, _ *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	values := make(map[string]cloud.Values, len(running))
	for _, i := range running {
		values[i.Key] = c.guests[i.Key].values
	}
	return values
}
