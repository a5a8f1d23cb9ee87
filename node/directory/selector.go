package directory

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
)

// A selector is the list of words with which a user picks devices for a command, such as
// "web-1 tag:db low-disk". Names and groups are resolved on this machine. Saved searches (named
// queries) and summaries (short inventories) come from a controller. Each word gives each device a
// verdict: No, Yes, or Undecided if it depends on a field that is unknown.

// MaxSelector is the maximum number of words in a selector.
const MaxSelector = 1000

// Select returns the machines that match any word of a selector, sorted by name. A word is a
// device, tag:T, site:S, customer:C, a saved search or an expression. An empty selector matches all
// machines. Revoked machines are left out.
func (dir *Devices) Select(ctx context.Context, selector []string) ([]trust.Device, error) {
	f := dir.Finder(ctx)
	devices, err := f.Selected(ctx, selector, f.All(ctx))
	if err != nil {
		return nil, err
	}
	return f.Trusted(devices)
}

// Trusted returns the trust log's records of the devices.
func (f *Finder) Trusted(devices []search.Device) (out []trust.Device, err error) {
	out = make([]trust.Device, len(devices))
	for i, d := range devices {
		if out[i], err = Find(f.devices.visibleLog(), d.Record.GetId()); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Selected returns the devices that are not revoked and match any word of a selector.
func (f *Finder) Selected(ctx context.Context, selector []string, devices []search.Device) ([]search.Device, error) {
	devices = slices.DeleteFunc(devices, func(d search.Device) bool { return d.Record.GetRevoked() })
	switch n := len(selector); {
	case n == 0:
		return devices, nil
	case n > MaxSelector:
		return nil, fault.New(fault.Invalid, "the selector has %d words, but may have at most %d", n, MaxSelector).Try("a tag or an expression").
			Says(fault.TooMany, strconv.Itoa(MaxSelector))
	}

	union := make([]search.Verdict, len(devices))
	for _, word := range selector {
		verdicts, err := f.matchWord(ctx, strings.TrimSpace(word), devices)
		if err != nil {
			return nil, err
		}
		for i, v := range verdicts {
			union[i] = max(union[i], v) // No < Undecided < Yes, so max is "or"
		}
	}
	return f.keepMatching(devices, union), nil
}

// matchWord returns each device's verdict for one word of a selector. It never treats the word as
// free text, because a mistyped name must select nothing.
func (f *Finder) matchWord(ctx context.Context, word string, devices []search.Device) ([]search.Verdict, error) {
	if inGroup := search.GroupMatcher(word); inGroup != nil {
		if strings.Index(word, ":") == len(word)-1 { // for example from "site:$UNSET"
			return nil, fault.New(fault.Invalid, "the name after %q is missing", word).Try("%sNAME", word)
		}
		return matchRecords(devices, inGroup), nil
	}
	if search.IsExpression(word) {
		return f.matchQuery(ctx, word, devices)
	}

	// The word is a name. Look for a current member, or a polled device that does not run warren.
	member, lookupErr := f.devices.Live(word)
	id := member.ID.String()
	agentless, isAgentless := f.agentlessByName(word, devices)
	if isAgentless {
		id = agentless.GetId()
		lookupErr = nil
	}
	if fault.KindOf(lookupErr) == fault.NotFound {
		if hint := suggestSelector(word, devices); hint != "" {
			lookupErr = fault.Of(lookupErr).Try("%s", hint)
		}
	}

	// It may also name a saved search. The controller's response is essential only if no device
	// has the name.
	isResponseRequired := lookupErr != nil
	switch saved, err := f.savedQuery(ctx, word, isResponseRequired); {
	case err != nil:
		return nil, err
	case saved != "" && isAgentless:
		return nil, ambiguousNameError(word, id)
	case saved != "":
		if err := f.attachSummaries(ctx, devices, responseRequired); err != nil { // free text would match fewer devices without summaries
			return nil, err
		}
		return f.matchQuery(ctx, saved, devices)
	case fault.KindOf(lookupErr) == fault.NotFound && isSearchName(word) && fault.KindOf(f.controllerErr) == fault.Unavailable:
		// No device has the name, and no controller can say whether a saved search has.
		if f.ExpectsDevices {
			cause := fault.Of(lookupErr)
			return nil, fault.New(fault.NotFound, "%s, and no controller could be asked for saved searches", cause.Message).Try("%s", cause.Hint).Because(cause.Reason).
				Says(fault.NoController)
		}
		return nil, f.explainControllerErr(fmt.Sprintf("no device %q in this mesh; it may be a saved search", word))
	case lookupErr != nil:
		return nil, lookupErr
	}
	return matchRecords(devices, func(r *fleetv1.DeviceRecord) bool { return r.GetId() == id }), nil
}

// suggestSelector returns a hint at what the user probably meant by a word that names no device, or
// "" if there is no good guess.
func suggestSelector(word string, devices []search.Device) string {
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
		if slices.Contains(matchRecords(devices, search.GroupMatcher(kind+word)), search.Yes) {
			return kind + word
		}
	}
	return ""
}

func matchRecords(devices []search.Device, matches func(*fleetv1.DeviceRecord) bool) []search.Verdict {
	out := make([]search.Verdict, len(devices))
	for i, d := range devices {
		if matches(d.Record) {
			out[i] = search.Yes
		}
	}
	return out
}

// isSearchName reports whether a search can be saved under word. It excludes NodeIDs, so that the
// IDs by which the console names machines are never ambiguous.
func isSearchName(word string) bool {
	_, err := identity.ParseNodeID(word)
	isAgentlessID := fleet.SourceOf(word) != ""
	isDeviceID := err == nil || isAgentlessID
	return !isDeviceID && identity.ValidName(word) && !search.IsExpression(word)
}

// savedQuery returns the query saved under the name word. It returns "" if there is none, or if no
// controller responds, and fails if a member has the same name. required selects the longer
// timeout.
func (f *Finder) savedQuery(ctx context.Context, word string, required bool) (string, error) {
	if !isSearchName(word) {
		return "", nil
	}

	if f.Saved == nil {
		f.Saved = map[string]string{}
		f.callController(ctx, required, func(ctx context.Context) error {
			stored, err := f.devices.Documents.ReadAsMachine(ctx, fleet.SearchDocument, nil)
			for _, v := range stored.Versions {
				f.Saved[v.GetName()] = string(v.GetBody())
			}
			return err
		})
	}

	if d, err := f.devices.Live(word); err == nil && f.Saved[word] != "" {
		return "", ambiguousNameError(word, d.ID.String())
	}
	return f.Saved[word], nil
}

func ambiguousNameError(word, id string) error {
	return fault.New(fault.Invalid, "%q is both a device and a saved search", word).Try("%s for the device, or save the search under another name", id).
		Says(fault.AmbiguousName, word)
}

// NoMatch returns the error for a selector that matches no machine.
func (f *Finder) NoMatch(selector []string) error {
	message := fmt.Sprintf("no machine matches %.200s", strings.Join(selector, " "))
	if f.Undecided > 0 {
		message += fmt.Sprintf("; left out %d for which a field of the search is unknown", f.Undecided)
	}
	return fault.New(fault.NotFound, "%s", message).Try("warren devices").Says(fault.NoMatch)
}

// Summarised returns all unrevoked machines that run warren, and the subset that a selector
// matches, each with its summary. need explains, for the error message, why a controller has to
// respond.
func (f *Finder) Summarised(ctx context.Context, selector []string, need string) (all, chosen []search.Device, err error) {
	all = slices.DeleteFunc(f.All(ctx), func(d search.Device) bool { return d.Record.GetRevoked() || d.Record.GetRole() == client.RoleClient })
	if f.attachSummaries(ctx, all, responseRequired) != nil {
		return nil, nil, f.explainControllerErr(need)
	}
	chosen, err = f.Selected(ctx, selector, all)
	return all, chosen, err
}
