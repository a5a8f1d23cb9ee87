package source_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/source"
)

func TestDeviceNames(t *testing.T) {
	s := &agentlessv1.Source{Id: "0123456789abcdef", Name: "plant"}
	for name, want := range map[string]string{"Küche/Süd 1": "kuche-sud-1.plant", "": "i-0abc.plant", strings.Repeat("a", 99): strings.Repeat("a", 63) + ".plant"} {
		usual, distinct := source.DeviceNames(s, &fleetv1.Origin{Key: "i-0abc", Name: name})
		_, other := source.DeviceNames(s, &fleetv1.Origin{Key: "i-0abd", Name: name})
		if usual != want || distinct == usual || distinct == other || len(distinct) > 63+len(".plant") {
			t.Errorf("%q is called %s or %s, and its twin %s; want %s", name, usual, distinct, other, want)
		}
	}
}

func TestTheLaterWishWins(t *testing.T) {
	sensor := func(area string, settings ...*fleetv1.Setting) *fleetv1.Inventory {
		return &fleetv1.Inventory{Area: area, Sensor: &fleetv1.Sensor{Settings: settings}}
	}
	ours := sensor("roof", &fleetv1.Setting{Name: "area", Reported: new("roof")}, &fleetv1.Setting{Name: "mode", Desired: "eco", Asked: 9, Drifted: true})
	source.MergeDesired(ours, sensor("", &fleetv1.Setting{Name: "area", Desired: "cellar", Asked: 5}, &fleetv1.Setting{Name: "interval", Desired: "60", Asked: 5},
		&fleetv1.Setting{Name: "led", Reported: new("on")}, &fleetv1.Setting{Name: "mode", Desired: "fast", Asked: 5}))
	want := sensor("cellar", &fleetv1.Setting{Name: "area", Reported: new("roof"), Desired: "cellar", Asked: 5}, &fleetv1.Setting{Name: "interval", Desired: "60", Asked: 5},
		&fleetv1.Setting{Name: "mode", Desired: "eco", Asked: 9, Drifted: true})
	if !proto.Equal(ours, want) {
		t.Errorf("got %v, want %v", ours, want)
	}
	source.MergeDesired(ours, sensor("", &fleetv1.Setting{Name: "area", Asked: 6}))
	if ours.GetArea() != "roof" {
		t.Errorf("after its area was withdrawn, the sensor is in %q", ours.GetArea())
	}
}

func TestTargetsOfBrokersAndClouds(t *testing.T) {
	for form, cases := range map[agentlessv1.TargetForm]map[string]string{
		agentlessv1.TargetForm_TARGET_FORM_BROKER: {
			"mqtt://hub": "hub:1883", "MQTTS://hub/": "hub:8883", "mqtt://[::1]:80": "[::1]:80",
			"hub:1883": "begins with mqtt://", "mqtt://hub/sensors": "--topic", "mqtt://a:b@hub": "as the secret", "mqtt://169.254.169.254": "metadata",
		},
		agentlessv1.TargetForm_TARGET_FORM_REGION: {"eu-west-1": ":0", "us-gov-east-1": ":0", "eu-west-1a": "name of a region", "example.com/eu-west-1": "name of a region"},
	} {
		for text, want := range cases {
			target, err := source.ParseTarget(&agentlessv1.Kind{Target: form}, text)
			if err == nil && target.Address() != want || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s gives %s and %v, want %s", text, target.Address(), err, want)
			}
		}
	}
}
