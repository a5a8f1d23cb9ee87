package power

import (
	"context"
	"errors"
	"testing"

	"golang.org/x/sys/windows"
)

func TestEventsOfWindows(t *testing.T) {
	off := &broadcastSetting{value: 0}
	on := &broadcastSetting{value: 1}
	dimmed := &broadcastSetting{value: 2}
	var s Status
	for i, step := range []struct {
		event   uint32
		display *broadcastSetting
		want    Status
	}{
		{eventSuspend, nil, Status{Suspending: true}},
		{eventResume, nil, Status{}},
		{eventSettingChange, dimmed, Status{}},
		{eventSettingChange, off, Status{Standby: true}},
		{eventSuspend, nil, Status{Suspending: true, Standby: true}},
		{eventResume, nil, Status{Standby: true}},
		{eventSuspend, nil, Status{Suspending: true, Standby: true}},
		{eventSettingChange, on, Status{}},
	} {
		if s = s.afterEvent(step.event, step.display); s != step.want {
			t.Errorf("step %d: %+v, want %+v", i, s, step.want)
		}
	}
}

func TestWindowsTakesAPowerRequest(t *testing.T) {
	request, err := windowsSystem{}.keepAwake(t.Context())
	if errors.Is(err, windows.ERROR_CALL_NOT_IMPLEMENTED) {
		t.Skip("Wine has no power requests")
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := request.Close(); err != nil {
		t.Error(err)
	}
}

func TestWindowsTakesTheRegistration(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (windowsSystem{}).watchSleep(ctx, func(Status) {}); err != nil {
		t.Error(err)
	}
}
