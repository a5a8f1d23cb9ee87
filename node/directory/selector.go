package directory

import (
	"context"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// MaxSelector bounds the words of a selector.
const MaxSelector = 1000

// Select gives, by name, the machines that any word of a selector stands for:
// a device, tag:T, site:S, customer:C, a saved search or an expression. No words
// stand for all. Revoked machines are left out.
func (x *Devices) Select(ctx context.Context, selector []string) ([]trust.Device, error) {
	f := x.Finder(ctx)
	devices, err := f.Selected(ctx, selector, f.All(ctx))
	if err != nil {
		return nil, err
	}
	return f.Trusted(devices)
}

// Trusted are the entries of devices in the trust log.
func (f *Finder) Trusted(devices []search.Device) (out []trust.Device, err error) {
	out = make([]trust.Device, len(devices))
	for i, d := range devices {
		if out[i], err = Find(f.devices.log(), d.Record.GetId()); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Selected are those of devices that any word of a selector stands for.
func (f *Finder) Selected(ctx context.Context, selector []string, devices []search.Device) ([]search.Device, error) {
	devices = slices.DeleteFunc(devices, func(d search.Device) bool { return d.Record.GetRevoked() })
	switch n := len(selector); {
	case n == 0:
		return devices, nil
	case n > MaxSelector:
		return nil, fault.New(fault.Invalid, "the selector has %d words, but may have at most %d", n, MaxSelector).Try("a tag or an expression")
	}
	union := make([]search.Verdict, len(devices))
	for _, word := range selector {
		verdicts, err := f.judgeWord(ctx, strings.TrimSpace(word), devices)
		if err != nil {
			return nil, err
		}
		for i, v := range verdicts {
			union[i] = max(union[i], v)
		}
	}
	return f.keep(devices, union), nil
}

// judgeWord never takes a word for free text: a mistyped name must select nothing.
func (f *Finder) judgeWord(ctx context.Context, word string, devices []search.Device) ([]search.Verdict, error) {
	if in := search.Group(word); in != nil {
		if strings.Index(word, ":") == len(word)-1 { // as from "site:$UNSET"
			return nil, fault.New(fault.Invalid, "the name after %q is missing", word).Try("%sNAME", word)
		}
		return judgeRecords(devices, in), nil
	}
	if search.IsExpression(word) {
		return f.judge(ctx, word, devices)
	}
	named, noDevice := f.devices.Live(word)
	id := named.ID.String()
	polled, isPolled := f.named(word, devices)
	if isPolled {
		id = polled.GetId()
		noDevice = nil
	}
	if fault.KindOf(noDevice) == fault.NotFound {
		if hint := likelyMeant(word, devices); hint != "" {
			noDevice = fault.Of(noDevice).Try("%s", hint)
		}
	}
	switch saved, err := f.savedQuery(ctx, word, noDevice != nil); {
	case err != nil:
		return nil, err
	case saved != "" && isPolled:
		return nil, ambiguous(word, id)
	case saved != "":
		if err := f.summarise(ctx, devices, true); err != nil { // free text would find fewer without
			return nil, err
		}
		return f.judge(ctx, saved, devices)
	case fault.KindOf(noDevice) == fault.NotFound && isSearchName(word) && fault.KindOf(f.blind) == fault.Unavailable:
		if f.ExpectsDevices {
			why := fault.Of(noDevice)
			return nil, fault.New(fault.NotFound, "%s, and no controller could be asked for saved searches", why.Message).Try("%s", why.Hint).Because(why.Reason)
		}
		return nil, f.refusal(fmt.Sprintf("no device %q in this mesh; it may be a saved search", word))
	case noDevice != nil:
		return nil, noDevice
	}
	return judgeRecords(devices, func(r *fleetv1.DeviceRecord) bool { return r.GetId() == id }), nil
}

// likelyMeant is how to write what a word that names no device seems to stand for;
// empty if there is no telling.
func likelyMeant(word string, devices []search.Device) string {
	prefix, starred := strings.CutSuffix(word, "*")
	switch {
	case word == "all" || word == "*":
		return "true, which is every machine"
	case starred && prefix != "" && strings.Trim(prefix, "abcdefghijklmnopqrstuvwxyz0123456789-") == "":
		return fmt.Sprintf("'device.name.startsWith(%q)'", prefix)
	case strings.Contains(word, ","):
		return "spaces between the names, not commas"
	case !identity.ValidName(strings.ToLower(word)):
		return ""
	}
	for _, kind := range []string{"tag:", "site:", "customer:"} {
		if slices.Contains(judgeRecords(devices, search.Group(kind+word)), search.Yes) {
			return kind + word
		}
	}
	return ""
}

func judgeRecords(devices []search.Device, in func(*fleetv1.DeviceRecord) bool) []search.Verdict {
	out := make([]search.Verdict, len(devices))
	for i, d := range devices {
		if in(d.Record) {
			out[i] = search.Yes
		}
	}
	return out
}

// isSearchName tells whether a search can be saved under word. A NodeID, by which
// pages name machines, is never ambiguous.
func isSearchName(word string) bool {
	_, noID := identity.ParseNodeID(word)
	return noID != nil && fleet.SourceOf(word) == "" && identity.ValidName(word) && !search.IsExpression(word)
}

// savedQuery is the query saved under the name word; empty where there is none, or
// no controller tells.
func (f *Finder) savedQuery(ctx context.Context, word string, required bool) (string, error) {
	if !isSearchName(word) {
		return "", nil
	}
	if f.Saved == nil {
		f.Saved = map[string]string{}
		f.ask(ctx, required, func(ctx context.Context) error {
			stored, err := f.devices.Documents.ReadAsMachine(ctx, fleet.SearchDocument, nil)
			for _, v := range stored.Versions {
				f.Saved[v.GetName()] = string(v.GetBody())
			}
			return err
		})
	}
	if d, err := f.devices.Live(word); err == nil && f.Saved[word] != "" {
		return "", ambiguous(word, d.ID.String())
	}
	return f.Saved[word], nil
}

func ambiguous(word, id string) error {
	return fault.New(fault.Invalid, "%q is both a device and a saved search", word).Try("%s for the device, or save the search under another name", id)
}

// NoMatch is the error for a selector that stands for no machine.
func (f *Finder) NoMatch(selector []string) error {
	message := fmt.Sprintf("no machine matches %.200s", strings.Join(selector, " "))
	if f.Undecided > 0 {
		message += fmt.Sprintf("; left out %d for which a field of the search is unknown", f.Undecided)
	}
	return fault.New(fault.NotFound, "%s", message).Try("warren devices")
}

// Summarised gives all machines in force that run warren, and those of them that a
// selector stands for, each with its summary. need says why a controller has to answer.
func (f *Finder) Summarised(ctx context.Context, selector []string, need string) (all, chosen []search.Device, err error) {
	all = slices.DeleteFunc(f.All(ctx), func(d search.Device) bool { return d.Record.GetRevoked() || d.Record.GetRole() == client.RoleClient })
	if f.summarise(ctx, all, true) != nil {
		return nil, nil, f.refusal(need)
	}
	chosen, err = f.Selected(ctx, selector, all)
	return all, chosen, err
}
