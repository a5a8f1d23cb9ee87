// Package facts collects what warren knows of each device that is a component of the register.
// Those devices are the members, and all agentless devices except sensors.
//
//	trust log, presence  --> current members            --+
//	a controller         --> inventories, other devices --+--> Facts --> cache file
//	                                                      ^-- last known facts --'
//
// A member, the virtual machine that it runs on and its management controller count as one device.
//
// Collector.Readable waits only briefly for controllers and gateways. If they have not answered by
// then, it uses their last answers, or after a restart the cache file. The file holds only the
// facts of customers whose rows this machine may hold. A technician whose access has an end date
// gets no file.
//
// A new Book has to be made whenever facts change, so the facts are kept stable. A device's Facts
// keep the same pointer until their content changes. While a device's state stays the same, its
// time of last contact advances at most once a minute.
package facts
