package lan

import (
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh"
)

func TestAskIntroducesATechnicianToOneMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var office, elsewhere street
		technician := elsewhere.join(t, 3, "192.0.2.3")
		neighbour := office.join(t, 1, "192.168.1.1", 3) // as in a large mesh, the two keep nothing of each other
		device := office.join(t, 2, "192.168.1.2", 3)
		bystander := office.join(t, 4, "192.168.1.4", 3)
		for _, m := range []*member{neighbour, device, bystander} {
			m.setLonely(false)
		}
		defer run(t, neighbour, device, bystander)()
		after(time.Minute)

		query := Query{Member: device.key.ID(), Statements: technician.own()}
		for range 2 * responseBurst {
			before := office.count()
			got := neighbour.beacon.Ask(t.Context(), query)
			if len(got) != 2 || mesh.Subject(got[0]) != device.key.ID() {
				t.Fatalf("the response is %v", got)
			}
			after(time.Second)
			if sent := office.count() - before; sent != 2 {
				t.Errorf("a query and its response took %d datagrams", sent)
			}
		}
		if !device.sees(technician, "192.0.2.3") {
			t.Error("the device has not learnt the technician's statements")
		}

		stranger := elsewhere.join(t, 5, "192.0.2.5")
		if neighbour.beacon.Ask(t.Context(), Query{Member: device.key.ID(), Statements: stranger.own()}) != nil {
			t.Error("the device responds to a stranger")
		}
		device.plug.pull(true)
		if neighbour.beacon.Ask(t.Context(), query) != nil {
			t.Error("an unplugged device is heard")
		}
	})
}
