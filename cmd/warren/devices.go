package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type deviceJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Role is `client` for a WireGuard client, and `agentless` for a
	// [device without an agent](monitoring.md#devices-without-an-agent).
	Role      string   `json:"role"`
	Addresses []string `json:"addresses"`
	Tags      []string `json:"tags"`
	Site      string   `json:"site"`
	Customer  string   `json:"customer"`
	Ownership string   `json:"ownership"`
	// Support is the [level of support](byod.md#levels-of-support) of a private machine, if it has one.
	Support string `json:"support,omitempty"`
	Owner   string `json:"owner"`
	Online  bool   `json:"online"`
	Revoked bool   `json:"revoked"`
	Joined  string `json:"joined"`
	Expires string `json:"expires"`
	// Final means that the membership ends at `expires` and cannot be renewed: the machine was let in for a
	// time, or a manager has removed it.
	Final bool `json:"final,omitempty"`
	// Unconfirmed marks a machine that is [restricted](members.md#links-of-over-seven-days) until an
	// approval confirms it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Removed means that a manager has removed the machine.
	Removed bool `json:"removed,omitempty"`
	// State is one of the following. A device without an agent is only `online`, `offline` or `unknown`.
	// - `online`: the machine answers.
	// - `offline`: it was asked and does not answer, or it sleeps.
	// - `no-access`: the policy does not let this machine connect to it.
	// - `not-asked`: nobody has asked it since this node started.
	// - `unknown`: this node reaches no other machine, or not the gateway of a WireGuard client, so it cannot
	//   tell.
	// - `expired`: a membership [was not renewed](members.md#expired-machines), a WireGuard client is past
	//   its expiry, or a machine with `final` is past `expires`.
	// - `revoked`: the machine is no longer a member.
	State string `json:"state"`
	// Asleep means that the machine is offline because it [sleeps](sleep.md).
	Asleep bool `json:"asleep"`
	// Routes lists the own and the virtual prefix of each LAN that a gateway serves.
	Routes []string `json:"routes"`

	// Inventory is an object that has each field under the path that [expressions](monitoring.md#search) use:
	// `device.os.name` is `inventory.os.name`. An unknown value is null, and an unknown list is empty. Only a
	// device without an agent has the fields that `devices --fields` lists from `class` on.
	Inventory json.RawMessage `json:"inventory"`
	// InventoryState is `reported`, or says why `inventory` is null:
	// - `no-agent`: it is a WireGuard client.
	// - `nothing-yet`: the machine has only just joined, or no poller has read the device.
	// - `not-asked`: the owner of a private machine has not answered.
	// - `not-shared`: the owner of a private machine has declined.
	// - `no-access`: you may not read it, no technician works from here, or the machine was revoked.
	// - `no-controller`: no controller answered within three seconds.
	InventoryState string `json:"inventory_state"`

	*agentlessJSON
}

func deviceOf(hit *fleetv1.SearchHit) deviceJSON {
	d := hit.GetRecord()
	return deviceJSON{
		ID: d.GetId(), Name: d.GetName(), Role: d.GetRole(), Addresses: nonNil(d.GetAddresses()),
		Tags: nonNil(d.GetTags()), Site: d.GetSite(), Customer: d.GetCustomer(), Routes: nonNil(d.GetRoutes()),
		Ownership: d.GetOwnership(), Support: d.GetSupport(), Owner: d.GetOwner(), Online: d.GetOnline(), Revoked: d.GetRevoked(),
		Joined: stamp(millis(d.GetJoined())), Expires: stamp(millis(d.GetExpires())), Final: d.GetFinal(),
		State: d.GetState(), Asleep: d.GetAsleep(), Inventory: json.RawMessage(cmp.Or(hit.GetInventoryJson(), "null")), InventoryState: inventoryState(hit, "-"),
		Unconfirmed: d.GetUnconfirmed(), Removed: d.GetRemoved(), agentlessJSON: agentlessOf(hit),
	}
}

// inventoryState is "not-asked" for INVENTORY_STATE_NOT_ASKED, with a dash as separator.
func inventoryState(hit *fleetv1.SearchHit, separator string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(hit.GetInventoryState().String(), "INVENTORY_STATE_"), "_", separator))
}

func newDevices(a *app) *cobra.Command {
	var countBy, grep, format string
	var health, fields, events bool
	var customer *customerFilter
	cmd := &cobra.Command{
		Use:   "devices [QUERY]",
		Short: "List, search and count the machines in the mesh",
		Long: `List the machines in the mesh, and the devices without an agent. QUERY selects
some of them. It is free text, the name of a saved search, or a CEL expression
over device; --fields lists what device has. Sizes are bytes, so write 10 * GB.
Compare versions with version().

A machine does not match if the answer depends on a field that is unknown for
it. The command says how many were left out for that reason.

--count-by leaves out revoked machines, unless the search asks for them.`,
		Example: `  warren devices --health
  warren devices --customer acme
  warren devices 'thinkpad berlin'
  warren devices 'device.disk.free < 10 * GB && "pos" in device.tags'
  warren devices 'version(device.packages.openssl) < version("3.0.15")'
  warren devices --count-by os.version
  warren devices 'device.class == "printer"'
  warren devices 'device.firmware == "1.4.2"' --count-by area
  warren devices site:paris --events --grep 'link down'`,
		Args:              upTo(1),
		ValidArgsFunction: a.completeQuery(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if fields {
				return a.printSearchFields()
			}
			if cmd.Flags().Changed("format") {
				if format != "ansible" || a.json || health || events || countBy+grep != "" {
					return fault.New(fault.Invalid, "--format takes only ansible, and goes with no other kind of output").Try("warren devices --format ansible > hosts.yml")
				}
				return a.asking(func(ctx context.Context, c *client.Local, args []string) error {
					view, err := customer.resolve(ctx, c)
					if err != nil {
						return err
					}
					return a.printAnsibleInventory(ctx, c, strings.Join(args, ""), view)
				})(cmd, args)
			}
			if events || grep != "" {
				if health || countBy != "" {
					return fault.New(fault.Invalid, "--events and --grep list events, so they do not go with --health or --count-by").Try("one of them")
				}
				return a.asking(func(ctx context.Context, c *client.Local, args []string) error {
					view, err := customer.resolve(ctx, c)
					if err != nil {
						return err
					}
					return a.searchEvents(ctx, c, strings.Join(args, ""), view.code, grep)
				})(cmd, args)
			}
			req := &fleetv1.SearchRequest{Query: strings.Join(args, ""), CountBy: countBy, Json: a.json, RecordsOnly: !a.json && !health}
			return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
				view, err := customer.resolve(ctx, c)
				if err != nil {
					return err
				}
				return a.searchDevices(ctx, c, req, view)
			})(cmd, args)
		},
	}
	customer = a.addCustomerFilter(cmd, "devices")
	cmd.Flags().StringVar(&countBy, "count-by", "", "count by a field, such as site or os.version")
	cmd.Flags().BoolVar(&health, "health", false, "show system, CPU, memory, fullest disk and updates")
	cmd.Flags().BoolVar(&fields, "fields", false, "list the fields that expressions can use")
	cmd.Flags().BoolVar(&events, "events", false, "list their changes, traps and syslog lines, the newest first")
	cmd.Flags().StringVar(&grep, "grep", "", grepHelp)
	cmd.Flags().StringVar(&format, "format", "", "ansible prints an inventory in YAML, grouped by customer, site and tag")
	a.completeFlag(cmd, "format", oneOf("ansible"))
	a.completeFlag(cmd, "grep", oneOf())
	a.completeFlag(cmd, "count-by", countableFields)
	return cmd
}

// searchOfCustomer searches the devices of the customer with a code, or all for the empty code.
// req has no limit. Hits are filtered here, since a selector would leave out revoked machines.
func searchOfCustomer(ctx context.Context, c *client.Local, req *fleetv1.SearchRequest, code string) (*fleetv1.SearchResponse, error) {
	if code != "" && req.GetCountBy() != "" {
		req.Selector = []string{"customer:" + code}
	}
	r, err := c.Search.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	r.Hits = slices.DeleteFunc(r.GetHits(), func(hit *fleetv1.SearchHit) bool { return !belongsTo(code, hit.GetRecord().GetCustomer()) })
	return r, nil
}

func (a *app) searchDevices(ctx context.Context, c *client.Local, req *fleetv1.SearchRequest, view customerView) error {
	r, err := searchOfCustomer(ctx, c, req, view.code)
	if err != nil {
		return err
	}
	defer a.sayMissing(r, req.GetQuery())
	if why := r.GetNoInventory(); why != "" && !a.json {
		defer a.say("Without inventories: %s.", printable(why))
	}
	switch {
	case req.GetCountBy() != "":
		if n := r.GetRevoked(); n > 0 && !a.json {
			defer a.say("Left out %s.", count(uint64(n), "revoked machine"))
		}
		return a.printDeviceCounts(req.GetCountBy(), r.GetCounts())
	case a.json:
		return a.printDevicesJSON(r.GetHits())
	case len(r.GetHits()) == 0:
		a.say("No machine matches.")
		return nil
	case req.GetRecordsOnly():
		return a.printDeviceRecords(r.GetHits(), view)
	}
	return a.printDeviceHealth(r.GetHits(), view)
}

func (a *app) printDevicesJSON(hits []*fleetv1.SearchHit) error {
	out := []deviceJSON{}
	for _, hit := range hits {
		out = append(out, deviceOf(hit))
	}
	// JSON of devices, sensors, vms.
	return a.printJSON(out)
}

func (a *app) printDeviceRecords(hits []*fleetv1.SearchHit, view customerView) error {
	var rows [][]string
	for _, hit := range hits {
		d := hit.GetRecord()
		rows = append(rows, []string{
			d.GetName(), d.GetRole(), stateWords(d), shortest(d.GetAddresses()), strings.Join(d.GetTags(), ","), d.GetSite(), d.GetOwnership(),
		})
	}
	return a.tableWithCustomers(view, []string{"NAME", "ROLE", "STATE", "ADDRESS", "TAGS", "SITE", "OWNERSHIP"}, dashed(rows), mapped(hits, customersOfHit))
}

func customersOfHit(hit *fleetv1.SearchHit) []string {
	return customerCodes(hit.GetRecord().GetCustomer())
}

func (a *app) printDeviceHealth(hits []*fleetv1.SearchHit, view customerView) error {
	var rows [][]string
	for _, hit := range hits {
		inv := hit.GetSummary().GetInventory()
		now := cmp.Or(hit.GetSummary().GetReadings(), &fleetv1.LatestReadings{})
		system := cmp.Or(strings.TrimSpace(inv.GetOs().GetName()+" "+inv.GetOs().GetVersion()), inv.GetClass())
		if hit.GetInventoryState() != fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			system = "(" + inventoryState(hit, " ") + ")"
		}
		rows = append(rows, []string{
			hit.GetRecord().GetName(), stateWords(hit.GetRecord()), system,
			onlyIf(now.CpuUsed != nil, usedShare(now.GetCpuUsed())), onlyIf(now.MemoryUsed != nil, usedShare(now.GetMemoryUsed())),
			onlyIf(now.FullestDisk != nil, usedShare(now.GetFullestDisk().GetUsed())),
			updateWords(inv.GetUpdates()), clock(millis(hit.GetSummary().GetLastSeen())),
		})
	}
	return a.tableWithCustomers(view, []string{"NAME", "STATE", "SYSTEM", "CPU", "MEMORY", "DISK", "UPDATES", "LAST SEEN"}, dashed(rows), mapped(hits, customersOfHit))
}

func (a *app) printDeviceCounts(field string, counts []*fleetv1.SearchCount) error {
	out := map[string]uint32{}
	rows := [][]string{}
	for _, c := range counts {
		out[c.GetValue()] += c.GetCount()
		rows = append(rows, []string{dash(c.GetValue()), fmt.Sprint(c.GetCount())})
	}
	if a.json {
		// JSON of devices --count-by, sensors --count-by, vms --count-by: Each key is a value of the field.
		// The key `""` counts the machines whose field is empty or unknown.
		return a.printJSON(out)
	}
	return a.table([]string{strings.ToUpper(field), "DEVICES"}, rows)
}

type searchFieldJSON struct {
	Field   string `json:"field"`
	Type    string `json:"type"`
	Meaning string `json:"meaning"`
}

func (a *app) printSearchFields() error {
	var out []searchFieldJSON
	var rows [][]string
	for _, f := range client.SearchFields() {
		out = append(out, searchFieldJSON{Field: f.GetPath(), Type: f.GetType(), Meaning: f.GetHelp()})
		rows = append(rows, []string{f.GetPath(), f.GetType(), f.GetHelp()})
	}
	if a.json {
		// JSON of devices --fields.
		return a.printJSON(out)
	}
	return a.table([]string{"FIELD", "TYPE", "MEANING"}, rows)
}

// stateWords say how a machine is.
func stateWords(d *fleetv1.DeviceRecord) string {
	switch {
	case d.GetRevoked():
		return "revoked"
	case d.GetRemoved():
		return "removed " + clock(millis(d.GetExpires()))
	case d.GetUnconfirmed():
		return strings.ReplaceAll(d.GetState(), "-", " ") + ", unconfirmed"
	case d.GetFinal() && d.GetState() == "expired":
		return "expired " + clock(millis(d.GetExpires()))
	case d.GetFinal():
		return strings.ReplaceAll(d.GetState(), "-", " ") + ", until " + clock(millis(d.GetExpires()))
	case d.GetAsleep():
		return "asleep"
	case d.GetAgentless().GetStopped() && d.GetState() == "offline":
		return "stopped"
	}
	return strings.ReplaceAll(d.GetState(), "-", " ")
}

func (a *app) warnOfQueries(queries ...string) {
	for _, query := range queries {
		for _, warning := range client.SearchWarnings(query) {
			a.say("warning: %s", printable(warning))
		}
	}
}

// sayMissing tells what the answer to a query may lack.
func (a *app) sayMissing(r *fleetv1.SearchResponse, query string) {
	if note := r.GetNoAgentless(); note != "" {
		a.say("%s", printable(note))
	}
	a.sayUndecided(r)
	a.warnOfQueries(query)
}

func (a *app) sayUndecided(r *fleetv1.SearchResponse) {
	if n := r.GetUndecided(); n > 0 {
		a.say("Left out %s for which a field of the search is unknown.", count(uint64(n), "machine"))
	}
}

// sayLeftOut counts the machines that a selector could not judge. It only adds to
// what a command says, so an error is not worth a word.
func (a *app) sayLeftOut(ctx context.Context, c *client.Local, selector []string) {
	r, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Selector: selector, RecordsOnly: true, MembersOnly: true, Limit: 1})
	a.sayUndecided(r)
	a.warnOfQueries(selector...)
}
