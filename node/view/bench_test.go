package view_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust/trusttest"
	"warren/mesh/identity"
	"warren/node/plan"
	"warren/node/view"
)

// BenchmarkYearOfRenewals measures a device's start and plan, and reports what its log keeps
// in memory. Most of the time goes into signing and verifying the log beforehand.
func BenchmarkYearOfRenewals(b *testing.B) {
	for _, machines := range []int{3_000, 10_000} {
		b.Run(fmt.Sprint(machines), func(b *testing.B) {
			h := trusttest.New("firm", machines, defaultPolicy, noon)
			h.Renewals = 12
			h.Record = func(i int, r *warrenv1.DeviceRecord) {
				r.Customer = fmt.Sprint("c-", i%200)
				r.Site = "office"
				r.Tags = []string{"till"}
			}
			entries, err := h.Entries()
			if err != nil {
				b.Fatal(err)
			}
			f, whole := newFolder(b), &warrenv1.View{Entries: entries, Policy: h.Policy}
			open := func() *view.Cache {
				c, err := view.Open(identity.HashOf(entries[0]), f)
				if err != nil {
					b.Fatal(err)
				}
				return c
			}
			merge(b, open(), whole)
			var c *view.Cache
			_, kept := cost(func() { c = open() })
			b.Run("start", func(b *testing.B) {
				for b.Loop() {
					open()
				}
				b.ReportMetric(float64(kept>>10), "kB-kept")
				b.ReportMetric(float64(proto.Size(whole)>>10), "kB-log")
			})
			b.Run("plan", func(b *testing.B) {
				b.ReportAllocs()
				for now := c.Now(); b.Loop(); {
					v := plan.View{Log: now.Log, Policy: now.Policy, Now: noon, Keys: c.Facts().Keys, Endpoints: c.Facts().Endpoints}
					if _, err := plan.For(v, plan.Self{ID: h.Machines[7].ID()}); err != nil {
						b.Fatal(err)
					}
				}
			})
		})
	}
}
