# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(device.cpp arp_probe.cpp)  # linux/ip.h does not go with netinet/ip.h
lvs_library(lvs_vrrp_io service.cpp router.cpp thread.cpp track.cpp instance.cpp peers.cpp resume.cpp link.cpp
    socket.cpp address_owner.cpp advert_channel.cpp announcer.cpp placement.cpp reporter.cpp
    address.cpp route.cpp route_watch.cpp device.cpp arp_probe.cpp)
target_link_libraries(lvs_vrrp_io PUBLIC lvs_vrrp lvs_netlink PRIVATE Threads::Threads)
