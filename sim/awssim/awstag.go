package awssim

// WriteTags tags an EC2 resource as AWS itself would, so keys may begin with "aws:".
func (r *Region) WriteTags(id string, tags map[string]string) {
	r.update(func(w *world) {
		for key, value := range tags {
			w.tag(id, []tag{{key, value}})
		}
	})
}
