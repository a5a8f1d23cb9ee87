package settings

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/node/fault"
	"warren/node/records"
)

// putWithSchedules calls PutReceivers, and then updates the report schedules whose receivers the
// text renames. renamed maps old names to new names, for the renames that the caller already knows
// of.
func (e *Editor) putWithSchedules(ctx context.Context, text []byte, renamed map[string]string, ifRevision *uint64, dryRun bool) (*fleetv1.ReceiversFile, error) {
	dependents, warnings, err := e.schedulesToFollow(ctx, text, renamed)
	if err != nil {
		return nil, err
	}
	out, err := e.PutReceivers(ctx, text, ifRevision, dryRun)
	if err != nil {
		return nil, err
	}

	out.Warnings = append(out.Warnings, warnings...)
	if dryRun {
		return out, nil
	}
	return out, records.Follow(ctx, dependents)
}

// schedulesToFollow returns the report schedules whose receivers a new text renames. It also
// returns a warning for each receiver of a schedule that is renamed or removed. It refuses the text
// if it is unclear whether such a receiver was renamed or replaced.
func (e *Editor) schedulesToFollow(ctx context.Context, text []byte, renamed map[string]string) (dependents []records.Dependent, warnings []string, _ error) {
	versions, err := e.List(ctx, fleet.ReportDocument)
	file, parseErr := receivers.Parse(text) // PutReceivers reports a parse error
	if err != nil || parseErr != nil || len(versions) == 0 {
		return nil, nil, err
	}

	old, err := e.receiversInForce(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	changes := file.MailChanges(old.File, renamed)

	for _, v := range versions {
		schedule := &fleetv1.ReportSchedule{}
		if proto.Unmarshal(v.GetBody(), schedule) != nil {
			continue
		}

		to := slices.Clone(schedule.GetTo())
		for i, name := range to {
			switch isRemoved := slices.Contains(changes.Removed, name); {
			case changes.Renamed[name] != "":
				to[i] = changes.Renamed[name]
				warnings = append(warnings, fmt.Sprintf("the report schedule %q follows the receiver %q to its new name %q", v.GetName(), name, to[i]))
			case isRemoved && len(changes.Added) > 0:
				return nil, nil, fault.New(fault.Conflict, "the report schedule %q goes to the receiver %q, in whose place the file has %q with other addresses", v.GetName(), name, changes.Added[0]).
					Try("a file that changes the name or the addresses, and then one that changes the rest").Says(fault.ScheduleUses, v.GetName(), name)
			case isRemoved:
				warnings = append(warnings, fmt.Sprintf("the report schedule %q goes to the receiver %q, and cannot be sent without it", v.GetName(), name))
			}
		}
		if !slices.Equal(to, schedule.GetTo()) {
			schedule.To = to
			dependents = append(dependents, e.rescheduleDependent(v, schedule)...)
		}
	}
	return dependents, warnings, records.CheckFollow("the receiver", dependents)
}
