package macfacts

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Search describes the last search for updates that Software Update has completed.
type Search struct {
	// Time is zero if there has been no search.
	Time time.Time
	// Found is the number of recommended updates. It is valid only if Counted is true.
	Found   int
	Counted bool
	// Recommended lists those updates. It is empty if Software Update has recorded only their
	// number.
	Recommended []*fleetv1.PendingUpdate
}

// ParseLastSearch parses the output of "defaults read
// /Library/Preferences/com.apple.SoftwareUpdate".
func ParseLastSearch(output string) (s Search, err error) {
	if !strings.HasPrefix(output, "{") {
		return Search{}, unknownFormatError(output)
	}

	values := parseKeyValues(output, "=")
	date := strings.Trim(values["LastFullSuccessfulDate"], `";`)
	if date == "" {
		return Search{}, nil
	}
	s.Time, err = time.Parse("2006-01-02 15:04:05 -0700", date)
	if err != nil {
		return Search{}, unknownFormatError(date)
	}

	// Prefer the list to the counter, because newer versions of macOS omit the counter or leave it
	// stale.
	if _, listed := values["RecommendedUpdates"]; listed {
		s.Recommended, err = parseRecommended(output)
		s.Found = len(s.Recommended)
		s.Counted = true
		return s, err
	}

	s.Found, err = strconv.Atoi(strings.TrimSuffix(values["LastRecommendedUpdatesAvailable"], ";"))
	s.Counted = err == nil
	return s, nil
}

// parseRecommended parses the array RecommendedUpdates, which holds a dictionary for each update.
func parseRecommended(output string) (pending []*fleetv1.PendingUpdate, err error) {
	array := regexp.MustCompile(`(?s)\sRecommendedUpdates =\s*\(((?:\s*\{.*?\})??)\s*\);`).FindStringSubmatch(output)
	if array == nil {
		return nil, unknownFormatError(output)
	}

	for _, entry := range strings.Split(array[1], "{")[1:] {
		values := parseKeyValues(entry, "=")
		name := unquoteValue(cmp.Or(values[`"Display Name"`], values["Identifier"]))
		if name == "" {
			return nil, unknownFormatError(entry)
		}
		version := unquoteValue(values[`"Display Version"`])
		pending = append(pending, &fleetv1.PendingUpdate{Name: strings.TrimSuffix(name, " "+version), Available: version})
	}
	return pending, nil
}

// unquoteValue decodes a string that defaults(1) has printed, and replaces all kinds of white space
// by plain spaces. defaults escapes non-ASCII characters, with either one or two backslashes.
func unquoteValue(value string) string {
	value = strings.TrimSuffix(value, ";")
	if text, err := strconv.Unquote(strings.NewReplacer(`\\U`, `\u`, `\U`, `\u`).Replace(value)); err == nil {
		value = text
	}
	return strings.Join(strings.Fields(value), " ")
}

// ParseUpdates parses the output of "softwareupdate --list". If there are no updates, the program
// says so on standard error, and the output has only its heading.
func ParseUpdates(output string) (pending []*fleetv1.PendingUpdate, err error) {
	entry := regexp.MustCompile(`\* Label: .*\n\s*Title: (.*?), Version: ([^,\n]*),`)
	for _, match := range entry.FindAllStringSubmatch(output, -1) {
		version := match[2]
		pending = append(pending, &fleetv1.PendingUpdate{Name: strings.TrimSuffix(match[1], " "+version), Available: version})
	}

	// Check that the pattern has matched every update in the output.
	announcesUpdates := strings.Contains(output, "found the following")
	if !strings.Contains(output, "Software Update") || announcesUpdates != (len(pending) > 0) || len(pending) != strings.Count(output, "* Label:") {
		return nil, unknownFormatError(output)
	}
	return pending, nil
}
