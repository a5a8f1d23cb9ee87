package alert

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"warren/fleet"
	"warren/fleet/series"
)

const gone = " (" + noLongerPresent + ")"

func of(metric, thing string, value float64) fleet.Sample {
	return fleet.Sample{Name: metric, LabelValue: thing, Value: value}
}

// says sets the readings of web as a machine that tells what it has left out.
func (c *controller) says(samples ...fleet.Sample) {
	c.readings["web"] = slices.Concat(samples, []fleet.Sample{of(series.Settled, "", 1)})
}

func TestAShareThatStopsAnsweringStaysFull(t *testing.T) {
	const full, hangs = "web: disk /nas is 99% full", "/nas on web does not answer, so its free space is unknown"
	root, hanging := of(series.DiskUsed, "/", 0.5), of(series.MountUnreadable, "/nas", 1)
	for reason, last := range map[string][]fleet.Sample{"": {root, of(series.DiskUsed, "/nas", 0.5)}, gone: {root, of(series.MountUnreadable, "/other", 0)}} {
		story(t, func(t *testing.T, c *controller) {
			c.says(root, of(series.DiskUsed, "/nas", 0.99))
			c.pass(minute, "firing: "+full)
			c.says(root, hanging)
			c.pass(2*missingSeriesGrace, "firing: "+hangs)
			c.says(root, of(series.Settled, "", 0)) // after a boot
			c.pass(3 * minute)
			if !c.alerts[0].Stale {
				t.Errorf("it is not marked: %v", c.alerts[0])
			}
			c.says(last...)
			c.pass(minute, "resolved: "+full+reason, "resolved: "+hangs+reason)
		})
	}
}

func TestOlderMachinesAndOwnRulesEndWithTheirSeries(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.reports("web", series.DiskUsed, "/", 0.99)
		c.pass(minute, diskFires)
		c.reports("web", series.DiskUsed, "/other", 0.5)
		c.pass(minute, diskEnds)

		c.rules("{alert: Full, expr: warren_disk_used_ratio > 0.9}")
		c.says(of(series.DiskUsed, "/", 0.99))
		c.pass(minute, "firing: Full on web: /")
		c.says(of(series.DiskUsed, "/other", 0.5), of(series.MountUnreadable, "/", 1))
		c.pass(minute, "resolved: Full on web: /")
	})
}

func TestANewControllerAdoptsTheAlertOfAnUnreadThing(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.says(of(series.DiskUsed, "/", 0.99))
		c.pass(minute, diskFires)
		c.says(of(series.MountUnreadable, "/", 0))
		c.pass(minute)
		late := c.colleague()
		defer late.stop()
		late.says(of(series.MountUnreadable, "/", 0))
		late.pass(2*minute, diskFires)
		late.says(of(series.DiskUsed, "/", 0.5))
		late.pass(minute, diskEnds)
	})
}

// hasten makes the alerts of a rule fire without waiting out its "for".
func (c *controller) hasten(name string) {
	c.engine.mu.Lock()
	defer c.engine.mu.Unlock()
	for _, in := range c.engine.state.Active[name] {
		in.PendingFrom = in.PendingFrom.Add(-week)
	}
}

// state is that of the alert with a rule's name or an id, with its reason.
func (c *controller) state(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.alerts {
		if a.Name == name || a.Id == name {
			return a.State + a.ResolvedReason
		}
	}
	return ""
}

// wait is pass for a test that does not care what people are told.
func (c *controller) wait(d time.Duration) {
	for range d / (10 * second) {
		c.apply()
		if time.Now().Second() == 0 {
			c.deliver(0)
		}
		time.Sleep(10 * second)
		synctest.Wait() // or a reading would overtake the evaluation of the same instant
	}
}

func TestDefaultRulesEndOnlyOnAReadingOfTheirThing(t *testing.T) {
	type reading = []fleet.Sample
	section := func(name string) reading { return reading{of(series.SectionUnreadable, name, 1)} }
	hangs, noCertificate := reading{of(series.MountUnreadable, "a", 1)}, reading{of(series.CertificateUnreadable, "a", 1)}
	noneFailed := of(series.ServicesFailed, "", 0)
	for name, one := range map[string]struct {
		bad    fleet.Sample
		unread reading
		last   reading
		reason string
	}{
		"InodesLow":              {of(series.DiskInodesUsed, "a", 1), append(hangs, of(series.DiskInodesUsed, "b", 0)), nil, noLongerPresent},
		"MountReadOnly":          {of(series.MountReadOnly, "a", 1), hangs, reading{of(series.DiskUsed, "a", 0)}, ""},
		"DiskFailing":            {of(series.DiskFailing, "a", 1), section("disk_health"), reading{of(series.DiskFailing, "b", 0)}, noLongerPresent},
		"ArrayDegraded":          {of(series.ArrayDegraded, "a", 1), section("arrays"), reading{of(series.ArrayDegraded, "a", 0)}, ""},
		"ServiceFailed":          {of(series.ServiceFailed, "a", 1), section("services"), reading{noneFailed, of(series.ServiceRemoved, "a", 1)}, noLongerPresent},
		"CheckFailing":           {of(series.CheckStatus, "a", 2), reading{of(series.Settled, "", 0)}, nil, noLongerPresent},
		"VirusFound":             {of(series.VirusFindings, "", 1), section("antivirus"), nil, noLongerPresent},
		"VirusScannerOutdated":   {of(series.VirusSignaturesAge, "", 1e6), reading{of(series.VirusFindings, "", 0)}, nil, noLongerPresent},
		"CertificateExpiring":    {of(series.CertificateRemaining, "a", 1), append(noCertificate, of(series.CertificateRemaining, "b", 1e9)), nil, noLongerPresent},
		"CertificateUnreadable":  {noCertificate[0], section("certificates"), reading{of(series.CertificateRemaining, "a", 1e9)}, ""},
		"BackupMissing":          {of(series.BackupAge, "a", 1e6), section("backups"), nil, noLongerPresent},
		"InventoryUnreadable":    {section("os")[0], reading{of(series.Settled, "", 0)}, nil, ""},
		"SecurityUpdatesPending": {of(series.UpdatesSecurityPending, "", 3), reading{of(series.UpdatesPending, "", 0)}, reading{of(series.UpdatesSecurityPending, "", 0)}, ""},
		"PackageListsOld":        {of(series.UpdatesListsAge, "", 90*86400), nil, reading{of(series.UpdatesListsAge, "", 0)}, ""},
		"RebootPending":          {of(series.RebootRequired, "", 1), section("os"), reading{of(series.RebootRequired, "", 0)}, ""},
		"MemoryLow":              {of(series.MemoryUsed, "", 1), nil, reading{of(series.MemoryUsed, "", 0)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *controller) {
				c.says(one.bad)
				c.wait(6 * minute)
				c.hasten(name)
				c.wait(5 * minute)
				c.says(one.unread...)
				c.wait(missingSeriesGrace + 11*minute)
				if c.state(name) != stateFiring {
					t.Fatalf("without a reading it is %q", c.state(name))
				}
				c.says(one.last...)
				c.wait(12 * minute)
				if c.state(name) != stateResolved+one.reason {
					t.Errorf("in the end it is %q", c.state(name))
				}
			})
		})
	}
}

func TestAMountThatIsCutOffIsNotTakenForGone(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		crowd := func(used float64) {
			all := []fleet.Sample{of(series.Omitted, "mount", 6)}
			for i := range series.MaxPerMetric {
				all = append(all, of(series.DiskUsed, fmt.Sprint("/", i), used))
			}
			c.says(all...)
			c.wait(3 * minute)
		}
		c.says(of(series.DiskUsed, "/", 0.96))
		c.wait(minute)
		id := c.only().Id
		crowd(0.99)
		if c.state(id) != stateFiring || c.state("SeriesOmitted") != stateFiring {
			t.Errorf("behind fuller ones it is %q, and the cut %q", c.state(id), c.state("SeriesOmitted"))
		}
		crowd(0.5)
		if c.state(id) != stateResolved+noLongerPresent {
			t.Errorf("missing among emptier ones it is %q", c.state(id))
		}
	})
}
