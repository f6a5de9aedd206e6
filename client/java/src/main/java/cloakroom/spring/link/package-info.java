/** Sends commands through Lettuce or Jedis, and repeats them during a failover. Not an API. */
package cloakroom.spring.link;
