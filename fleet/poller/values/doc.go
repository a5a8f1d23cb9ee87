// Package values is the kind of source "json", which reads values from a JSON document into
// warren_sensor_value. A device is online while its URL gives a JSON document.
//
// Paths are those of github.com/tidwall/gjson. A value is a number, a boolean, or a string that
// holds a number. A path that gives none has no series, and the section "values" is then
// reported as unreadable. A source without paths takes the document's numbers and booleans.
package values
