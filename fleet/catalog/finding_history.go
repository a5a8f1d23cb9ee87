package catalog

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/vulnerability"
	"warren/internal/retry"
)

const (
	findingsFile   = "findings"
	recordInterval = 10 * time.Second
)

// RecordFindings keeps each member's history of vulnerabilities up to date, until ctx ends. The
// history says when each vulnerability was first found, and when it was closed. Each controller
// writes its own history, from the same inventories.
func (c *Catalog) RecordFindings(ctx context.Context) error {
	for retry.Pause(ctx, recordInterval) {
		feeds := c.Feeds()
		if !feeds.HasAdvisories() {
			continue
		}

		for _, row := range c.currentRoster().GetMachines() {
			m, _ := c.findManagedMember(row.GetId())
			if m == nil || ctx.Err() != nil {
				continue
			}
			if err := c.updateFindingHistory(m, row.GetId(), feeds); err != nil {
				c.log.Debug("the findings of a machine were not saved", "node", row.GetId(), "err", err) // Err reports a failing disk
			}
		}
	}
	return nil
}

// updateFindingHistory saves a member's history if its assessment has changed since the last call.
func (c *Catalog) updateFindingHistory(m *machine, id string, feeds *vulnerability.Feeds) error {
	current := c.assessMember(m, id, feeds)
	if !current.Compared || m.recordedAssessment == current.Assessment {
		return nil
	}

	old, err := c.readFindings(id)
	if err != nil {
		return err
	}

	// software identifies the state of the installed software. On Linux that is the version of the
	// package list, which includes the running kernel. On Windows it is the build number.
	software := fmt.Sprint(current.packages.GetStream(), current.packages.GetSequence())
	changedAt := current.packages.GetTime()
	if current.Feed == vulnerability.MSRC {
		software = c.Summary(id).GetInventory().GetOs().GetKernel()
		changedAt = current.inventory.GetTime()
	}

	next := vulnerability.NextHistory(old, current.Assessment, software, time.UnixMilli(changedAt), time.Now())
	if !proto.Equal(next, old) {
		if err := c.writeFile(filepath.Join(c.dir, id, findingsFile), next); err != nil {
			return err
		}
	}
	m.recordedAssessment = current.Assessment
	return nil
}

func (c *Catalog) readFindings(id string) (*fleetv1.FindingHistory, error) {
	history := &fleetv1.FindingHistory{}
	return history, c.readFile(filepath.Join(c.dir, id, findingsFile), history)
}

// ClosedFindings returns the vulnerabilities of a member that new inventories have closed in the
// last nine days.
func (c *Catalog) ClosedFindings(id string) ([]*fleetv1.ClosedFindings, error) {
	history, err := c.readFindings(id)
	return history.GetClosed(), err
}

// MayStillBeExploited reports whether a member's history has an open, exploited vulnerability that
// the current assessment cannot check, and whose risk nobody has accepted. It also returns true if
// the history cannot be read.
func (c *Catalog) MayStillBeExploited(id string) bool {
	m, _ := c.findManagedMember(id)
	if m == nil {
		return false
	}

	history, err := c.readFindings(id)
	current := c.assessMember(m, id, c.Feeds())
	accepted := c.activeAcceptances(time.Now())[id]
	return err != nil || slices.ContainsFunc(history.GetOpen(), func(f *fleetv1.OpenFinding) bool {
		return f.GetExploited() && accepted[f.GetCve()] == nil && current.MayMiss(f.GetCve())
	})
}
