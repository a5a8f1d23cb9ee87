// Package facts says what is known of each device that is a component of the register: every
// member, and every device without an agent that is no sensor.
//
//	trust log, presence  --> members, as they are now  --+
//	a controller         --> inventories, other devices -+--> Facts --> a file
//	                                                     ^-- the last known --'
//
// A member, the virtual machine that it runs on and its management controller are one device.
//
// Readable waits only a moment for controllers and gateways. What they have not answered by then
// comes from their last answer, or after a restart from the file. The file has only the customers
// whose rows this machine may hold. A technician whose access has an end date gets no file.
//
// A device's Facts keep the same pointer until they change, and its last contact moves at most once
// a minute while its state stays the same, so that a new Book seldom has to be made.
package facts
