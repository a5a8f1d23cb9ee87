// Package profile parses SNMP profiles, and holds the built-in ones.
//
// A profile is a YAML file. It says which devices it fits, and which of their OIDs become metrics,
// components, problems and fields of the inventory. A profile has no logic of its own, but it can
// name a reader, which is Go code in package mib. The files in the folder builtin serve as
// examples.
//
//	description: Acme's cooling units
//	when: 1.3.6.1.4.1.99999.1          # fits a device that has a value at or below this OID
//	class: sensor
//	strict: true                       # a value that a map lacks is a problem
//	inventory:
//	  vendor: Acme
//	  serial: 1.3.6.1.4.1.99999.1.1.0
//	metrics:
//	  - metric: warren_sensor_celsius
//	    oid: 1.3.6.1.4.1.99999.1.2.1.3 # a scalar, or a column of a table
//	    name: 1.3.6.1.4.1.99999.1.2.1.2
//	    scale: 0.1
//	components:
//	  - kind: fan
//	    oid: 1.3.6.1.4.1.99999.1.3.1.2
//	    name: Fan {index}
//	    map: {1: ok, 2: failed, 3: absent}
package profile
