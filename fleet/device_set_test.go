package fleet

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func sourceRows(n int) *fleetv1.AgentlessDevices {
	wire := &fleetv1.AgentlessDevices{}
	for i := range n {
		wire.Devices = append(wire.Devices, &fleetv1.Machine{Id: DeviceID(fmt.Sprintf("%016x", i), ""), Polled: &fleetv1.PolledDevice{IsSource: true}})
	}
	return wire
}

func rowOf(source, key int) *fleetv1.Machine {
	return &fleetv1.Machine{Id: DeviceID(fmt.Sprintf("%016x", source), strconv.Itoa(key))}
}

func TestChangesLeadFromAnyTableToAnother(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	tables, models := []*Agentless{nil, NewAgentless(sourceRows(2))}, []map[string]*fleetv1.Machine{{}, {}}
	for range 30 {
		model := maps.Clone(models[len(models)-1])
		var rows []*fleetv1.Machine
		var removed []string
		for range random.IntN(100) {
			id := rowOf(random.IntN(2), random.IntN(500)).GetId()
			removed = append(removed, id)
			delete(model, id)
		}
		for range random.IntN(200) {
			row := rowOf(random.IntN(2), random.IntN(500))
			rows = append(rows, row)
			model[row.GetId()] = row
		}
		tables = append(tables, tables[len(tables)-1].WithChanges(rows, removed))
		models = append(models, model)
	}
	for i, table := range tables {
		var ids []string
		for m := range table.DevicesOfAllSets() {
			ids = append(ids, m.GetId())
			if table.Device(m.GetId()) != models[i][m.GetId()] {
				t.Fatalf("table %d has another row for %s", i, m.GetId())
			}
		}
		if !slices.Equal(ids, slices.Sorted(maps.Keys(models[i]))) || table.Count("0000000000000000")+table.Count("0000000000000001") != len(ids) {
			t.Fatalf("table %d has %d devices, want %d", i, len(ids), len(models[i]))
		}
		from := random.IntN(len(tables))
		got := maps.Clone(models[from])
		for was, is := range table.Changes(tables[from]) {
			id := max(was.GetId(), is.GetId())
			if was == is || was != got[id] {
				t.Fatalf("from table %d to %d: %v became %v", from, i, was, is)
			}
			got[id] = is
			if is == nil {
				delete(got, id)
			}
		}
		if !maps.Equal(got, models[i]) {
			t.Fatalf("the changes from table %d do not lead to table %d", from, i)
		}
	}
}

func TestDevicesLeaveWithTheirSource(t *testing.T) {
	vm := rowOf(1, 1)
	vm.Polled = &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Member: "web"}}
	both := NewAgentless(sourceRows(2)).WithChanges([]*fleetv1.Machine{rowOf(0, 1), vm, rowOf(2, 1)}, nil)
	if both.Host("web") != vm || both.Device(rowOf(2, 1).GetId()) != nil || both.Source(rowOf(1, 7).GetId()) != both.SourceList().GetDevices()[1] {
		t.Error("the table lacks the link or the source's row, or has a device without a source")
	}
	one := both.Next(sourceRows(1))
	if changes := maps.Collect(one.Changes(both)); !maps.Equal(changes, map[*fleetv1.Machine]*fleetv1.Machine{vm: nil}) || one.Host("web") != nil {
		t.Errorf("changes = %v, host = %v", changes, one.Host("web"))
	}
}

func BenchmarkOneChangeInADeviceSet(b *testing.B) {
	for _, size := range []int{10_000, 100_000} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			var rows []*fleetv1.Machine
			for i := range size {
				rows = append(rows, rowOf(i/20_000, i))
			}
			table := NewAgentless(sourceRows(5)).WithChanges(rows, nil)
			for b.Loop() {
				if n := len(maps.Collect(table.WithChanges([]*fleetv1.Machine{rowOf(0, 1)}, nil).Changes(table))); n != 1 {
					b.Fatalf("%d changes", n)
				}
			}
		})
	}
}
