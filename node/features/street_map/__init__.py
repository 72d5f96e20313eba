"""Street maps: Leaflet over the hexagon maps, with tiles that the node downloads and caches."""
