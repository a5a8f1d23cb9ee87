// Package values is the kind of source "json", which reads values from a JSON document into
// warren_sensor_value. A device is online while its URL returns a JSON document.
//
// Paths use the syntax of github.com/tidwall/gjson. A value is a number, a boolean, or a string that
// holds a number. A path that leads to no such value has no series, and the section "values" is
// then reported as unreadable. A source without paths takes all numbers and booleans of the
// document.
package values
