cloakroom_library(http
  SOURCES http_connection.cc http_request.cc http_response.cc http_server.cc
  DEPS env base)
cloakroom_library(admin
  SOURCES admin_pages.cc metrics_of_cluster.cc metrics_of_state.cc metrics_page.cc metrics_text.cc
          readiness.cc
  DEPS http command keyspace env base)
