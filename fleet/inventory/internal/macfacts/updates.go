package macfacts

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Search is the last one that Software Update has completed.
type Search struct {
	// Time is zero if there has been none.
	Time time.Time
	// Found counts the recommended updates, if Counted.
	Found   int
	Counted bool
	// Recommended lists them, where Software Update has noted more than their number.
	Recommended []*fleetv1.PendingUpdate
}

// ParseLastSearch reads defaults read /Library/Preferences/com.apple.SoftwareUpdate.
func ParseLastSearch(printed string) (s Search, err error) {
	if !strings.HasPrefix(printed, "{") {
		return Search{}, unknownForm(printed)
	}
	values := pairs(printed, "=")
	date := strings.Trim(values["LastFullSuccessfulDate"], `";`)
	if date == "" {
		return Search{}, nil
	}
	s.Time, err = time.Parse("2006-01-02 15:04:05 -0700", date)
	if err != nil {
		return Search{}, unknownForm(date)
	}

	// The list comes first, because newer versions of macOS leave the counter stale or out.
	if _, listed := values["RecommendedUpdates"]; listed {
		s.Recommended, err = parseRecommended(printed)
		s.Found = len(s.Recommended)
		s.Counted = true
		return s, err
	}
	s.Found, err = strconv.Atoi(strings.TrimSuffix(values["LastRecommendedUpdatesAvailable"], ";"))
	s.Counted = err == nil
	return s, nil
}

// parseRecommended reads the array RecommendedUpdates, which holds a dictionary for each update.
func parseRecommended(printed string) (pending []*fleetv1.PendingUpdate, err error) {
	array := regexp.MustCompile(`(?s)\sRecommendedUpdates =\s*\(((?:\s*\{.*?\})??)\s*\);`).FindStringSubmatch(printed)
	if array == nil {
		return nil, unknownForm(printed)
	}

	for _, entry := range strings.Split(array[1], "{")[1:] {
		values := pairs(entry, "=")
		name := unquoteValue(cmp.Or(values[`"Display Name"`], values["Identifier"]))
		if name == "" {
			return nil, unknownForm(entry)
		}
		version := unquoteValue(values[`"Display Version"`])
		pending = append(pending, &fleetv1.PendingUpdate{Name: strings.TrimSuffix(name, " "+version), Available: version})
	}
	return pending, nil
}

// unquoteValue decodes a string that defaults has printed, and makes all its spaces plain ones.
// That program escapes characters outside ASCII, with one backslash or two.
func unquoteValue(value string) string {
	value = strings.TrimSuffix(value, ";")
	if text, err := strconv.Unquote(strings.NewReplacer(`\\U`, `\u`, `\U`, `\u`).Replace(value)); err == nil {
		value = text
	}
	return strings.Join(strings.Fields(value), " ")
}

// ParseUpdates reads softwareupdate --list. That there is no update is said on standard error.
func ParseUpdates(printed string) (pending []*fleetv1.PendingUpdate, err error) {
	entry := regexp.MustCompile(`\* Label: .*\n\s*Title: (.*?), Version: ([^,\n]*),`)
	for _, match := range entry.FindAllStringSubmatch(printed, -1) {
		version := match[2]
		pending = append(pending, &fleetv1.PendingUpdate{Name: strings.TrimSuffix(match[1], " "+version), Available: version})
	}
	announced := strings.Contains(printed, "found the following")
	if !strings.Contains(printed, "Software Update") || announced != (len(pending) > 0) || len(pending) != strings.Count(printed, "* Label:") {
		return nil, unknownForm(printed)
	}
	return pending, nil
}
