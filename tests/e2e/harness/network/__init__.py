"""What connects servers, and how it fails: namespaces on a wire, proxies, firewalls and names."""
