package rollouts

// FindLastChange returns the hash of the commit that has given a cluster the manifests with this digest. It returns "" if the
// records do not say.
func (t *Tracker) FindLastChange(cluster, digest string) string {
	records := t.Records(cluster)
	if len(records) == 0 || records[0].Digest != digest {
		return ""
	}

	// A rollout for maintenance has no commits.
	for _, record := range records {
		if len(record.Commits) > 0 {
			return record.newestHash()
		}
	}
	return records[0].Base
}
