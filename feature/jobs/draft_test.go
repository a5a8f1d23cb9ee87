package jobs

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/search"
	"warren/node/fault"
)

func TestACopyOfASuccessorReplacesNothing(t *testing.T) {
	t.Parallel()
	successor := &jobv1.Manifest{Author: []byte("anna"), Version: 1, Terms: &jobv1.Terms{Reason: "nightly (replaces job 5f0c)"}}
	copied, err := nextManifest(job.Header{Manifest: successor}, trust.Technician{}, time.Now())
	if err != nil || copied.GetTerms().GetReason() != "nightly" {
		t.Errorf("the copy is %v, %v", copied, err)
	}
}

func TestJobScope(t *testing.T) {
	t.Parallel()
	saved := map[string]string{"full": "device.disk.free < 10", "loose": "debian"}
	for want, words := range map[*jobv1.Scope][]string{
		{Tags: []string{"a"}, Sites: []string{"New York"}, Customers: []string{"c"}}: {"tag:a", "site:New York", "customer:c"},

		{All: true}: {"tag:a", "true"},

		{All: true, Filter: "device.disk.free < 10"}: {"full"},

		{All: true, Filter: `("a" in device.tags) || (device.site == "b") || (device.online)`}: {"tag:a", "site:b", "device.online"},
	} {
		got, err := buildScope(&jobv1.Scope{}, saved, words, nil)
		if err == nil {
			_, err = search.Compile(got.GetFilter())
		}
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("%q: %v, %v; want %v", words, got, err, want)
		}
	}
	if _, err := buildScope(&jobv1.Scope{}, saved, []string{"loose"}, nil); fault.KindOf(err) != fault.Invalid {
		t.Errorf("free text: %v", err)
	}
}

func TestJobExpiry(t *testing.T) {
	t.Parallel()
	const (
		day     = 24 * time.Hour
		never   = time.Duration(0)
		refused = time.Duration(-1)
	)
	now := time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC)
	on := func(s *jobv1.Schedule) *jobv1.Manifest { return &jobv1.Manifest{Terms: &jobv1.Terms{Schedule: s}} }
	for name, c := range map[string]struct {
		manifest    *jobv1.Manifest
		asked, want time.Duration
	}{
		"at once":              {&jobv1.Manifest{Direct: true}, 0, day},
		"one at a time":        {&jobv1.Manifest{Direct: true, Terms: &jobv1.Terms{Rollout: &jobv1.Rollout{Parallel: 1}}}, 0, 7 * day},
		"from its start":       {on(&jobv1.Schedule{At: "2030-02-10T12:00"}), 0, 17 * day},
		"as asked":             {on(nil), time.Hour, time.Hour},
		"recurring":            {on(&jobv1.Schedule{Every: "@daily"}), 0, never},
		"before it opens":      {on(&jobv1.Schedule{Window: "22:00-23:00"}), time.Hour, refused},
		"before its first run": {on(&jobv1.Schedule{Every: "@daily"}), time.Hour, refused},
		"after its first run":  {on(&jobv1.Schedule{Every: "@daily"}), day, day},
		"in the past":          {on(&jobv1.Schedule{At: "2030-01-31T11:00"}), 0, refused},
		"never due":            {on(&jobv1.Schedule{Every: "0 0 30 2 *"}), 0, refused},
		"an unknown zone":      {on(&jobv1.Schedule{Every: "@daily", Zone: "Mars/Olympus"}), 0, refused},
	} {
		after := func(d time.Duration) int64 {
			if d <= 0 {
				return 0
			}
			return now.Add(d).UnixMilli()
		}
		got, err := jobExpiry(c.manifest, after(c.asked), now)
		if got != after(c.want) || (fault.KindOf(err) == fault.Invalid) != (c.want == refused) {
			t.Errorf("%s: %s, %v", name, time.UnixMilli(got).UTC(), err)
		}
	}
}
