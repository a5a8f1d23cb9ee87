//go:build linux || windows

package runner

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func scoped(scope *jobv1.Scope) option {
	return func(d *job.Draft) {
		action(job.SensorSet, "interval=60")(d)
		d.Targets = nil
		d.Manifest.Direct = false
		d.Manifest.Scope = scope
		d.Manifest.Expires = 0
	}
}

// name hands over a standing job for one sensor.
func (b *broker) name(j *job.Job, n int, run uint64) *jobv1.Result {
	return must(b.SubmitMany(from(context.Background(), controller), &jobv1.SubmitManyRequest{
		Manifest: j.Signed.GetManifest(), Work: j.Signed.GetWork(), Runs: []*jobv1.PolledRun{{Sealed: must(proto.Marshal(sensor(n))), Run: run}},
	})).GetResults()[0]
}

func TestAStandingJobRunsOnceOnEachDeviceInItsScope(t *testing.T) {
	b := newBroker(t)
	j := b.sign("", scoped(&jobv1.Scope{Agentless: true, Tags: []string{"lab"}}))
	b.want(b.name(j, 0, 0), running, "")
	b.end(j, 1)
	b.awaitClosed()
	b.reboot(1000 * time.Hour)
	b.want(b.name(j, 1, 0), running, "")
	b.want(b.name(j, 0, 0), done, "")
	b.want(b.name(j, 0, 1), denied, "no run with the number")
	b.awaitSent("2 to 2")

	b.want(b.name(b.sign("", scoped(&jobv1.Scope{Agentless: true, Tags: []string{"shop"}})), 2, 0), denied, "does not cover")
	b.want(b.name(b.sign("", scoped(&jobv1.Scope{Agentless: true, Devices: []string{sensor(3).GetDevice()}})), 2, 0), denied, "does not cover")
	b.want(b.name(b.sign("", scoped(&jobv1.Scope{All: true})), 2, 0), denied, "")
	b.want(b.hand(b.sign("", scoped(&jobv1.Scope{Agentless: true, All: true})), 0), denied, "not a target")
	b.want(b.hand(b.sign("", action(job.SensorSet, "interval=60")), 0), denied, "not a target")
	b.denies.Store(true)
	b.want(b.name(j, 2, 0), denied, "no grant")
	b.equal(b.sent(), "2 to 2")
}

func TestARemediationHasALimitForEachDevice(t *testing.T) {
	b := newBroker(t)
	j := b.sign("", scoped(&jobv1.Scope{Agentless: true, All: true}), terms(&jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "SensorDrift", Limit: 2, PeriodSeconds: 3600}}))
	for run := range 2 {
		b.want(b.name(j, 0, uint64(10+run)), running, "")
		b.end(j, run+1)
	}
	b.restart()
	b.want(b.name(j, 0, 10), skipped, "past this run")
	b.want(b.name(j, 0, 12), denied, "limit of 2 in 1h0m0s on this device")
	b.want(b.name(j, 1, 12), running, "")
	b.awaitSent("3 to 2")
	b.later(time.Hour)
	b.want(b.name(j, 0, 13), running, "")
	b.awaitSent("4 to 2")
}
