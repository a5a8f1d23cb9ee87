package recurring

import (
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

func utc(text string) time.Time {
	t, _ := time.Parse("2006-01-02 15:04", text)
	return t
}

func TestAround(t *testing.T) {
	// Berlin's clocks skip 02:00 to 03:00 on 28 March 2027, and repeat that hour on 31 October.
	for _, c := range []struct{ every, signed, now, last, next string }{
		{"0 22 * * sun", "2027-01-01 00:00", "2027-01-02 12:00", "", "2027-01-03 21:00"},
		{"0 22 * * sun", "2027-01-01 00:00", "2027-03-25 12:00", "2027-03-21 21:00", "2027-03-28 20:00"},
		{"0 22 * * sun", "2027-01-03 21:30", "2027-01-03 21:30", "2027-01-03 21:30", "2027-01-10 21:00"},
		{"0 22 * * sun", "2027-01-03 23:30", "2027-01-03 23:30", "", "2027-01-10 21:00"},
		{"0 22 * * sun", "2027-02-01 00:00", "2027-01-03 21:30", "", "2027-02-07 21:00"},
		{"30 2 * * *", "2027-01-01 00:00", "2027-03-28 01:10", "2027-03-28 01:00", "2027-03-29 00:30"},
		{"30 2 * * *", "2027-01-01 00:00", "2027-10-31 01:10", "2027-10-31 00:30", "2027-11-01 01:30"},
		{"30 2 * * *", "2027-01-01 00:00", "2027-10-31 01:40", "2027-10-31 00:30", "2027-11-01 01:30"},
		{"0 2 * * 2#2", "2027-01-01 00:00", "2027-01-20 00:00", "2027-01-12 01:00", "2027-02-09 01:00"},
	} {
		r, err := Parse(&fleetv1.Silence{Every: c.every, Zone: "Europe/Berlin", DurationMs: 2 * time.Hour.Milliseconds()}, utc(c.signed))
		if err != nil {
			t.Fatal(err)
		}
		if last, next := r.Around(utc(c.now)); !last.Start.Equal(utc(c.last)) || !next.Start.Equal(utc(c.next)) || next.End.Sub(next.Start) != 2*time.Hour {
			t.Errorf("%+v: the last began at %v, the next is %v", c, last.Start.UTC(), next)
		}
	}
}

func TestSenselessWindowsAreRefused(t *testing.T) {
	for every, want := range map[string]string{"0 0 30 2 *": "never comes", "0 */2 * * *": "never close", "often": "not a schedule"} {
		r, err := Parse(&fleetv1.Silence{Every: every, DurationMs: 2 * time.Hour.Milliseconds()}, utc("2027-01-01 00:00"))
		if err == nil {
			err = r.Check()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", every, err)
		}
	}
}
