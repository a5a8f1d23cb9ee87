package status

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
)

// Reports are the last of each member.
type Reports map[identity.NodeID]*snapshotv1.Report

// holdingKey is a store, a repository and a plan.
type holdingKey [3]string

// List gives a row for each machine and plan, and a retired one for backups that no plan continues.
// offline has the stores' members that are known to be so.
func List(set *signed.Set, log *trust.Log, reports Reports, offline map[identity.NodeID]bool, now time.Time) *snapshotv1.ListResponse {
	out, holdings := &snapshotv1.ListResponse{}, map[holdingKey]*snapshotv1.Holding{}
	out.Stores = map[string]*snapshotv1.StoreState{}
	for _, st := range set.Stores {
		report := reports[st.Member].GetStores()[st.GetName()]
		out.Stores[st.GetName()] = storeState(st, report, offline[st.Member], log, now)
		for _, h := range report.GetHoldings() {
			holdings[holdingKey{st.GetName(), h.GetRepository(), h.GetPlan()}] = h
		}
		if holder, _ := log.Device(st.Member); report.GetControllerCopy() != nil && report.GetProblem() == "" && signed.Managed(holder) {
			c := report.GetControllerCopy()
			out.ControllerCopies = append(out.ControllerCopies, &snapshotv1.ControllerCopy{
				Store: st.GetName(), File: c.GetFile(), Time: min(c.GetTime(), now.UnixMilli()), Bytes: c.GetBytes(),
				StoreNode: st.GetNode(), StoreDevice: holder.Name, Location: st.Location(),
			})
		}
	}
	for d := range log.Devices() {
		for _, p := range set.Plans {
			if !p.Selects(d) || d.Ended(now) {
				continue
			}
			st, refusal := set.StoreFor(p, d, log, now)
			key := holdingKey{st.GetName(), signed.Repository(d), p.GetName()}
			h := cmp.Or(holdings[key], holdings[holdingKey{key[0], key[1]}])
			delete(holdings, key)
			row := newRow(d, p.Plan, st, key[1], h, log)
			row.MaxAgeSeconds, row.MaxRestoreSeconds = p.GetMaxAgeSeconds(), p.GetMaxRestoreSeconds()
			row.Due = cmp.Or(row.GetLastBackup(), max(p.Version.Time.UnixMilli(), d.NotBefore.UnixMilli())) + 1000*p.GetMaxAgeSeconds()
			report := reports[st.Member].GetStores()[st.GetName()]
			facts{row, p.Plan, refusal, report, h, reports[d.ID], offline[st.Member]}.judge(now)
			out.Rows = append(out.Rows, row)
		}
	}
	for key, h := range holdings {
		id, customer, _ := signed.Owner(h.GetRepository())
		st, _ := set.Store(key[0])
		holder, _ := log.Device(st.Member)
		if d, known := log.Device(id); known && h.GetLast() != nil && signed.Managed(holder) && signed.MayHold(holder, customer) {
			p, _ := set.Plan(h.GetPlan())
			row := newRow(d, &snapshotv1.Plan{Name: h.GetPlan(), Paths: p.GetPaths(), Dumps: p.GetDumps()}, st, h.GetRepository(), h, log)
			row.Customer = customer
			row.Retired = true
			row.State = member.Overdue
			row.Reason = "no plan continues these backups"
			out.Rows = append(out.Rows, row)
		}
	}
	slices.SortFunc(out.GetRows(), func(a, b *snapshotv1.Row) int {
		return cmp.Or(strings.Compare(a.GetDevice(), b.GetDevice()), strings.Compare(a.GetPlan(), b.GetPlan()), cmp.Compare(b.GetLastBackup(), a.GetLastBackup()))
	})
	return out
}

func storeState(st signed.Store, report *snapshotv1.StoreReport, offline bool, log *trust.Log, now time.Time) *snapshotv1.StoreState {
	holder, _ := log.Device(st.Member)
	switch unsigned := signed.InForce(st.Version, log, now); {
	case unsigned != nil:
		return &snapshotv1.StoreState{State: member.Failed, Reason: member.Reason(unsigned)}
	case !signed.Managed(holder):
		return &snapshotv1.StoreState{State: member.Failed, Reason: holder.Name + " is no longer a managed machine"}
	case offline:
		return &snapshotv1.StoreState{State: "offline", Reason: holder.Name + " is offline"}
	case report == nil:
		return &snapshotv1.StoreState{State: "unknown", Reason: holder.Name + " has not reported"}
	case report.GetProblem() != "":
		return &snapshotv1.StoreState{State: member.Failed, Reason: report.GetProblem()}
	}
	return &snapshotv1.StoreState{State: member.OK}
}

func newRow(d trust.Device, p *snapshotv1.Plan, st signed.Store, repository string, h *snapshotv1.Holding, log *trust.Log) *snapshotv1.Row {
	row := &snapshotv1.Row{
		Node: d.ID.String(), Device: d.Name, Customer: identity.CustomerCode(d.Customer), Site: d.Site, Plan: p.GetName(), Paths: slices.Clone(p.GetPaths()),
		FirstBackup: h.GetFirst(), LastBackup: h.GetLast().GetTime(), Files: h.GetLast().GetFiles(), Bytes: h.GetLast().GetBytes(), ShrunkFrom: h.GetShrunkFrom(),
		StoredBytes: h.GetStoredBytes(), LastVerified: h.GetVerification().GetPassed(), RestoreSeconds: h.GetVerification().GetRestoreSeconds(),
		Damaged: h.GetVerification().GetDamaged(),
	}
	for _, dump := range p.GetDumps() {
		row.Paths = append(row.Paths, "/"+dump.GetName())
	}
	if holder, known := log.Device(st.Member); known {
		row.Store = st.GetName()
		row.StoreNode = st.GetNode()
		row.StoreDevice = holder.Name
		row.StoreSite = holder.Site
		row.Repository, row.Location = repository, strings.TrimSuffix(st.Location(), "/")+"/"+repository
	}
	return row
}

// facts are what is known of one row. All pointers but the first two may be nil.
type facts struct {
	row     *snapshotv1.Row
	plan    *snapshotv1.Plan
	refusal error
	store   *snapshotv1.StoreReport
	holding *snapshotv1.Holding
	machine *snapshotv1.Report

	storeOffline bool
}

// judge fills in the state and the reason. The worst comes first.
func (f facts) judge(now time.Time) {
	attempt, verification := f.machine.GetAttempts()[f.plan.GetName()], f.holding.GetVerification()
	late := now.UnixMilli() > f.row.GetDue()
	// A verification may take long, or wait for others, so it counts for twice its interval.
	verified := now.UnixMilli()-verification.GetPassed() < max(2000*f.plan.GetVerifySeconds(), time.Hour.Milliseconds())
	var state, reason string
	switch {
	case f.refusal != nil:
		state, reason = member.Failed, member.Reason(f.refusal)
	case f.store.GetProblem() != "":
		state, reason = member.Failed, f.store.GetProblem()
	case verification.GetDamaged(), f.holding.GetVanished():
		state, reason = member.Failed, verification.GetError()
	case attempt.GetError() != "":
		state, reason = member.Failed, attempt.GetError()
	case f.store == nil && (f.machine == nil || attempt != nil):
		state, reason = member.Unverified, fmt.Sprintf("nothing is known, since the store on %s has not reported", f.row.GetStoreDevice())
		if late && now.UnixMilli() > attempt.GetTime()+1000*f.plan.GetMaxAgeSeconds() {
			state = member.Overdue
		}
	case f.row.GetLastBackup() == 0 && f.machine == nil:
		state, reason = member.Never, "the machine has not confirmed the plan: it may be off, or run an older version of warren"
	case f.row.GetLastBackup() == 0:
		state = member.Never
	case late:
		state, reason = member.Overdue, "the last backup is older than the plan allows"
	case f.holding.GetLast().GetPartial() != "":
		state, reason = member.Partial, f.holding.GetLast().GetPartial()
	case !bytes.Equal(f.holding.GetLast().GetContent(), signed.Content(f.plan)):
		state, reason = member.Unverified, "the plan's paths or dumps have changed since the last backup"
	case f.storeOffline:
		state = member.Unverified
		reason = fmt.Sprintf("nothing can be restored now, since the store's machine %s is offline", f.row.GetStoreDevice())
	case !verified:
		state, reason = member.Unverified, verification.GetError()
	default:
		state, reason = member.OK, verification.GetError()
	}
	const lossShownFor = 30 * 24 * time.Hour
	if replaced := time.UnixMilli(f.holding.GetReplaced()); reason == "" && now.Sub(replaced) < lossShownFor {
		reason = "the backups from before " + replaced.UTC().Format(time.DateOnly) + " have disappeared from the store"
	}
	f.row.Unreported = f.store == nil && state != member.Never
	f.row.State, f.row.Reason = state, fmt.Sprintf("%.1200s", reason)
}
