package job

import (
	"fmt"
	"strings"

	cron "github.com/netresearch/go-cron"
)

// Positions of cron fields.
const (
	dayField     = 2
	weekdayField = 4
	cronFields   = 5
)

// parseCron parses a cron expression: five fields, or a word such as @daily.
func parseCron(every string) (s cron.Schedule, err error) {
	if len(every) > maxReason || strings.Contains(every, "TZ=") || strings.HasPrefix(every, "@every") {
		return nil, invalidf("%.40q is not a schedule: use five cron fields, or a word such as @daily", every)
	}

	// As in crontab(5), a day and a weekday are alternatives.
	const plain = cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom
	if s, err = cron.MustNewParser(plain).Parse("TZ=UTC " + every); err == nil {
		return s, nil
	}

	// The plain parser has failed. Try the extended syntax, which has weekdays of the month such as
	// 2#2 and 6L.
	if fields := strings.Fields(every); len(fields) == cronFields {
		weekdays := strings.Split(strings.ToUpper(fields[weekdayField]), ",")
		for i, word := range weekdays {
			if day, last := strings.CutSuffix(word, "L"); last { // the library spells 6L as 6#L
				weekdays[i] = strings.TrimSuffix(day, "#") + "#L"
			}
		}
		fields[weekdayField] = strings.Join(weekdays, ",")
		if s, err = cron.MustNewParser(plain | cron.Extended).Parse("TZ=UTC " + strings.Join(fields, " ")); err == nil {
			return s, nil
		}
	}

	return nil, invalidf("%.40q is not a schedule: use five cron fields (minute, hour, day, month, weekday), such as \"0 2 * * 2#2\" for the second Tuesday or \"0 2 * * 6L\" for the last Saturday, or a word such as @daily", every)
}

// CheckNewCron refuses a schedule that crontab(5) would run on other days than warren does. In
// crontab, day and weekday must both match if either field begins with a star, as */7 does. In
// warren, both must match only if either field means every day. Jobs that were already signed with
// such a schedule keep their meaning.
func CheckNewCron(every string) error {
	fields := strings.Fields(every)
	parsed, _ := parseCron(every) // ParseSchedule reports what is malformed
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok || len(fields) != cronFields {
		return nil
	}

	const everyDay = 1 << 63 // the library's mark of a field that restricts nothing
	startsWithStar := func(field int) bool { return strings.ContainsAny(fields[field][:1], "*?") }
	crontabNeedsBoth := startsWithStar(dayField) || startsWithStar(weekdayField)
	warrenNeedsBoth := (spec.Dom|spec.Dow)&everyDay != 0
	switch {
	case crontabNeedsBoth == warrenNeedsBoth:
		return nil
	case warrenNeedsBoth:
		return invalidf("%q has a * within a list, which crontab plans differently: write the * alone, or list the days", every)
	}

	// crontab needs both fields to match, and warren only one. Suggest a schedule that is
	// unambiguous.
	withDays := func(day, weekday string) string {
		return strings.Join([]string{fields[0], fields[1], day, fields[3], weekday}, " ")
	}
	either := withDays(strings.Replace(fields[dayField], "*", "1-31", 1), strings.Replace(fields[weekdayField], "*", "0-7", 1))
	if nth := nthWeekdays(spec); nth != "" {
		return invalidf("crontab runs %q where both day and weekday match, warren would where either does: write %q for crontab's meaning", every, withDays("*", nth))
	}
	return invalidf("crontab runs %q where both day and weekday match, warren would where either does: write %q for that, or name a weekday of the month, such as 2#2 for the second Tuesday", every, either)
}

// nthWeekdays returns a weekday field in # notation, such as 2#2, for the days on which both day
// and weekday match. It returns "" unless the days are whole weeks of the month, such as 8-14.
func nthWeekdays(spec *cron.SpecSchedule) string {
	if len(spec.DomConstraints)+len(spec.DowConstraints) > 0 {
		return ""
	}

	var words []string
	for week := range 5 {
		// Dom has one bit for each day of the month, from bit 1 to bit 31. Take the seven bits of
		// this week.
		weekDays := uint64(0x7f) << (7*week + 1) & (1<<32 - 1)
		if chosen := spec.Dom & weekDays; chosen == 0 {
			continue
		} else if chosen != weekDays {
			return ""
		}

		for weekday := range 7 {
			if spec.Dow&(1<<weekday) != 0 {
				words = append(words, fmt.Sprintf("%d#%d", weekday, week+1))
			}
		}
	}
	return strings.Join(words, ",")
}
