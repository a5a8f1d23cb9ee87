package dialect

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhatIsNamedAsAPasswordOrPINCodeIsNotKept(t *testing.T) {
	s := newStand(t)
	s.bridge(`[{"type":"text","property":"last_used_pin_code","access":1},{"type":"numeric","property":"master_pincode","access":3},
		{"type":"text","property":"wifi_password","access":3},{"type":"binary","property":"require_pin_code","value_on":true,"access":3},
		{"type":"numeric","property":"password_length","access":1}]`)
	s.retained("homeassistant/sensor/lock/last_used_pin_code/config", `{"stat_t":"lock/s","val_tpl":"{{ value_json.last_used_pin_code }}","dev":{"ids":["lock"]}}`)
	for _, pin := range []string{"47110001", "47110002"} {
		state := fmt.Sprintf(`{"last_used_pin_code":"%s","master_pincode":%[1]s,"wifi_password":"%[1]s","require_pin_code":true,"password_length":8}`, pin)
		for _, topic := range []string{"zigbee2mqtt/a", "lock/s", "sensors/lock/state"} {
			s.live(topic, state)
		}
	}
	for _, key := range []string{zigbeeSensor, "json:sensors/lock"} {
		same(t, "the values of "+key, s.values(key), map[string]float64{"require_pin_code": 1, "password_length": 8})
	}
	same(t, "the command", s.set(zigbeeSensor, "wifi_password=47110003"), `zigbee2mqtt/a/set {"wifi_password":"47110003"}`)
	for _, key := range []string{zigbeeSensor, "ha:lock", "json:sensors/lock"} {
		same(t, "error", s.Get(key).SetDesired("wifi_password", "47110003"), nil)
		r, _ := s.read(key)
		if told := fmt.Sprint(r.Inventory, r.Events, r.Series); strings.Contains(told, "4711") || strings.Contains(told, "4.711") {
			t.Errorf("%s tells it in %s", key, told)
		}
	}
}
