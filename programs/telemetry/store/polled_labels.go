package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	report "warren/fleet/source"
	"warren/internal/safetext"
)

// polledLabels validates a series from a poller, and returns the labels under which it is stored.
// Its errors do not quote the series, since anybody on a controller may read them.
func polledLabels(b *labels.ScratchBuilder, s *agentlessv1.Series, deviceID, deviceName string) (labels.Labels, error) {
	none := labels.EmptyLabels()
	name := s.GetName()
	pairs := s.GetLabels()

	switch name {
	case "", "ALERTS", "ALERTS_FOR_STATE", ledgerName, series.Up, series.Unpolled, series.Silent, series.Time, series.ClockOffset:
		return none, errors.New("its name is empty or reserved")
	}
	if strings.HasPrefix(name, "warren:") || hasControls(name) {
		return none, errors.New("its name is reserved or not printable")
	}
	if len(pairs)%2 != 0 || len(pairs) > 2*report.MaxLabels {
		return none, fmt.Errorf("it has more than %d labels, or one without a value", report.MaxLabels)
	}

	b.Reset()
	b.Add(nameLabel, name)
	b.Add(nodeLabel, deviceID)
	size := len(name)
	isBuiltIn := strings.HasPrefix(name, "warren_")
	for i := 0; i < len(pairs); i += 2 {
		label := pairs[i]
		value := pairs[i+1]
		size += len(label) + len(value)
		switch {
		case value == "", label == deviceLabel && value == deviceName:
			// An empty label is left out. So is the device's own name, which is attached from the
			// roster when the series is read.
			continue
		case label == "", hasControls(label), hasControls(value):
			return none, errors.New("a label is not printable")
		case strings.HasPrefix(label, "__"), isRosterLabel(label) && (isBuiltIn || label != deviceLabel),
			// With these labels, two series would become one alert, and a default rule would fail.
			isBuiltIn && (label == "alertname" || label == "alertstate" || label == "severity"):
			return none, errors.New("a label is reserved")
		}
		b.Add(label, value)
	}
	if size > maxLabelBytes {
		return none, fmt.Errorf("its name and labels are longer than %d bytes", maxLabelBytes)
	}

	b.Sort()
	l := b.Labels()
	if _, repeated := l.HasDuplicateLabelNames(); repeated {
		return none, errors.New("it has a label twice")
	}
	return l, nil
}

// hasControls reports whether a text has a control character, or is not UTF-8.
func hasControls(text string) bool { return safetext.WithoutControls(text) != text }
