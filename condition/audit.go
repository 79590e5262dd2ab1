package condition

// Conditions of the audit log.
var (
	AuditLogNotPushed = define("AuditLogNotPushed", Operator, "the audit log cannot be pushed ({records} waiting): {why}", "The records are kept in the state store, and the push is retried at every poll. Rollouts continue. After 1,000 records, the oldest are dropped.", "allow the service to push refs/notes/quorate")
)
