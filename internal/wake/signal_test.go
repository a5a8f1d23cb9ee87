package wake

import "testing"

func TestRaiseWakesOnlyThoseWhoWatchedBefore(t *testing.T) {
	var s Signal
	s.Raise() // nobody watches yet
	first, second := s.Watch(), s.Watch()
	s.Raise()
	<-first
	<-second
	select {
	case <-s.Watch():
		t.Error("a later Watch is closed already")
	default:
	}
}
