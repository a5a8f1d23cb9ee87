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
	findingsFile = "findings"
	recordEvery  = 10 * time.Second
)

// RecordFindings notes until ctx ends when each member's vulnerabilities were first found, and when they
// were closed. Each controller does that for itself, from the same inventories.
func (c *Catalog) RecordFindings(ctx context.Context) error {
	for retry.Pause(ctx, recordEvery) {
		feeds := c.Feeds()
		if !feeds.HasAdvisories() {
			continue
		}
		for _, listed := range c.currentRoster().GetMachines() {
			m, _ := c.managedMember(listed.GetId())
			if m == nil || ctx.Err() != nil {
				continue
			}
			if err := c.recordFindings(m, listed.GetId(), feeds); err != nil {
				c.log.Debug("the findings of a machine were not saved", "node", listed.GetId(), "err", err) // Err reports a failing disk
			}
		}
	}
	return nil
}

func (c *Catalog) recordFindings(m *machine, id string, feeds *vulnerability.Feeds) error {
	current := c.assess(m, id, feeds)
	if !current.Compared || m.recorded == current.Assessment {
		return nil
	}

	old, err := c.readFindings(id)
	if err != nil {
		return err
	}

	// Linux changes with its list of packages, which has the running kernel, and Windows with its build.
	software := fmt.Sprint(current.packages.GetStream(), current.packages.GetSequence())
	changed := current.packages.GetTime()
	if current.Feed == vulnerability.MSRC {
		software = c.Summary(id).GetInventory().GetOs().GetKernel()
		changed = current.inventory.GetTime()
	}

	next := vulnerability.NextHistory(old, current.Assessment, software, time.UnixMilli(changed), time.Now())
	if !proto.Equal(next, old) {
		if err := c.writeFile(filepath.Join(c.dir, id, findingsFile), next); err != nil {
			return err
		}
	}
	m.recorded = current.Assessment
	return nil
}

func (c *Catalog) readFindings(id string) (*fleetv1.FindingHistory, error) {
	history := &fleetv1.FindingHistory{}
	return history, c.readFile(filepath.Join(c.dir, id, findingsFile), history)
}

// ClosedFindings returns what new inventories of a member have closed in the last nine days.
func (c *Catalog) ClosedFindings(id string) ([]*fleetv1.ClosedFindings, error) {
	history, err := c.readFindings(id)
	return history.GetClosed(), err
}

// MayStillBeExploited reports whether a member had an exploited finding that can no longer be checked, and
// that nobody has accepted. It is true if the history cannot be read.
func (c *Catalog) MayStillBeExploited(id string) bool {
	m, _ := c.managedMember(id)
	if m == nil {
		return false
	}

	history, err := c.readFindings(id)
	current := c.assess(m, id, c.Feeds())
	accepted := c.acceptances(time.Now())[id]
	return err != nil || slices.ContainsFunc(history.GetOpen(), func(f *fleetv1.OpenFinding) bool {
		return f.GetExploited() && accepted[f.GetCve()] == nil && current.MayMiss(f.GetCve())
	})
}
