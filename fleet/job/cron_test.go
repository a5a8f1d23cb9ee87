package job

import (
	"errors"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

func TestDaysOfTheMonth(t *testing.T) {
	for every, want := range map[string]string{
		"0 2 * * 2#2":      "Tue 8 Jan, Tue 12 Feb, Tue 12 Mar",
		"0 2 ? * TUE#2":    "Tue 8 Jan, Tue 12 Feb, Tue 12 Mar",
		"0 2 * * 6L":       "Sat 26 Jan, Sat 23 Feb, Sat 30 Mar",
		"0 2 * * sat#l":    "Sat 26 Jan, Sat 23 Feb, Sat 30 Mar",
		"0 2 * * 7#1,friL": "Sun 6 Jan, Fri 25 Jan, Sun 3 Feb",
		"0 2 * * 4#5":      "Thu 31 Jan, Thu 30 May, Thu 29 Aug",
		"0 2 L * *":        "Thu 31 Jan, Thu 28 Feb, Sun 31 Mar",
		"0 2 LW * *":       "Thu 31 Jan, Thu 28 Feb, Fri 29 Mar",
		// Stored jobs keep this meaning.
		"0 2 1-7 * */7": "Tue 1 Jan, Wed 2 Jan, Thu 3 Jan",
	} {
		s := must(ParseSchedule(&jobv1.Schedule{Every: every}))
		var got []string
		for run := Minute(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)); len(got) < 3; {
			run = s.Next(run)
			got = append(got, wallClock(run).Format("Mon 2 Jan"))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%q: %q; want %s", every, got, want)
		}
	}
	for _, every := range []string{"0 2 * * 2#0", "0 2 * * 2#6", "0 2 * * 8L", "0 2 * * L", "0 2 * * 1-5L", "0 2 * * #2", "0 2 * * 2#2L", "L 2 * * *", "second Tuesday"} {
		if _, err := ParseSchedule(&jobv1.Schedule{Every: every}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), `"0 2 * * 2#2" for the second Tuesday`) {
			t.Errorf("%q: %v", every, err)
		}
	}
}

func TestNewSchedulesMeanWhatTheyDoInCrontab(t *testing.T) {
	for every, want := range map[string]string{
		"0 2 1-7 * */7":         `"0 2 * * 0#1"`,
		"30 4 8-14,29-31 1 */6": `"30 4 * 1 0#2,6#2,0#5,6#5"`,
		"0 2 */2 * mon":         `"0 2 1-31/2 * mon"`,
		"0 2 1-10 * */2":        `"0 2 1-10 * 0-7/2"`,
		"0 2 1,* * mon":         "* within a list",
	} {
		if err := CheckNewCron(every); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", every, err, want)
		}
	}
	for _, every := range []string{"", "@daily", "0 2 1-7 * 0", "0 2 */2 * *", "0 2 * * */2", "0 2 */1 * mon", "0 2 ? * 2#2", "0 2 1-31/2 * mon"} {
		if err := CheckNewCron(every); err != nil {
			t.Errorf("%q: %v", every, err)
		}
	}
}
