package mqtt

import (
	"fmt"
	"runtime"
	"testing"

	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/mqtt/client"
)

// BenchmarkSensors measures a source of the usual size, and the largest.
func BenchmarkSensors(b *testing.B) {
	for _, n := range []int{10_000, 65_535} {
		heap := func() float64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return float64(m.HeapAlloc)
		}
		before := heap()
		s := kindtest.Open(b, Kind(), kindtest.Device{Target: "mqtt://127.0.0.1", Options: flat("max-devices", "65535")}).(*broker)
		s.startDialects()
		receive := func(i int) {
			s.Receive(client.Message{
				Topic:   fmt.Sprintf("sensors/s%d/state", i%n),
				Payload: fmt.Sprintf(`{"temperature":21.%d,"humidity":45,"battery":80,"rssi":-60,"interval":60,"firmware":"1.4.2","model":"T1","area":"hall"}`, i%7),
			})
		}
		for i := range n {
			receive(i)
		}
		size := (heap() - before) / float64(n)
		for name, step := range map[string]func(int){
			"message": receive,
			"read":    func(i int) { s.Read(fmt.Sprintf("json:sensors/s%d", i%n), kind.NewReading()) },
			"sweep":   func(int) { s.hub.Sweep() },
		} {
			b.Run(fmt.Sprint(n, "/", name), func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					step(i)
				}
				b.ReportMetric(size, "B/sensor")
			})
		}
	}
}
