package macfacts

import (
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
	s.Found, err = strconv.Atoi(strings.TrimSuffix(values["LastRecommendedUpdatesAvailable"], ";"))
	s.Counted = err == nil
	return s, nil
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
