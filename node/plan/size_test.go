package plan_test

import (
	"fmt"
	"runtime"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust/trusttest"
	"warren/node/plan"
)

// Machines of other customers cost a device's plan no memory, even under a grant for everybody.
func TestOtherCustomersCostADeviceNothing(t *testing.T) {
	text := []byte(`{"customers": {"c-0": {}}, "grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["*"], "dst": ["*"], "ip": ["tcp:443"], "within": "each"}]}`)
	p, err := policy.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	allocated := func(machines int) uint64 {
		h := trusttest.New("firm", machines, text, day0)
		h.Record = func(i int, r *warrenv1.DeviceRecord) { r.Customer = fmt.Sprint("c-", min(i/10, 1+i%4)) }
		log, err := h.Log()
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := plan.For(plan.View{Log: log, Policy: p, Now: day0}, plan.Self{ID: h.Machines[0].ID()})
		runtime.ReadMemStats(&after)
		if err != nil || got.Pool == nil || len(got.Pool.Members) != 9 {
			t.Fatalf("pool %+v: %v", got.Pool, err)
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(100), allocated(1100); many > few+1000*32 {
		t.Errorf("a plan allocates %d bytes among 100 machines, and %d among 1,100", few, many)
	}
}
